package state

import (
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"time"
)

// Check is a health check that each node runs locally. Exactly one of the fields from Script to Bond is set, and
// selects the kind of check.
type Check struct {
	Name      string        `json:"name"`
	Script    *ScriptCheck  `json:"script,omitempty"`
	TCP       string        `json:"tcp,omitempty"` // host:port that must accept a connection
	HTTP      *HTTPCheck    `json:"http,omitempty"`
	DNS       *DNSCheck     `json:"dns,omitempty"`
	Process   *ProcessCheck `json:"process,omitempty"`
	Unit      string        `json:"unit,omitempty"`      // systemd unit that must be active
	File      string        `json:"file,omitempty"`      // file with a number; number × weight is added to the priority
	Interface string        `json:"interface,omitempty"` // interface that must be up and have a carrier
	Ping      *PingCheck    `json:"ping,omitempty"`
	ARP       *ARPCheck     `json:"arp,omitempty"`
	Bond      *BondCheck    `json:"bond,omitempty"`
	About     About         `json:"about,omitempty"` // empty means AboutHost

	Interval time.Duration `json:"interval"`
	Timeout  time.Duration `json:"timeout"`
	// StartPeriod is how long a check with AboutService may fail after the node has begun to serve the group, unless it
	// has passed in the meantime.
	StartPeriod time.Duration `json:"start_period,omitempty"`
	Rise        int           `json:"rise"`   // consecutive successes before the check counts as recovered
	Fall        int           `json:"fall"`   // consecutive failures before the check counts as failing
	Weight      int           `json:"weight"` // default for CheckUse.Weight
	// InitFail makes the check start out as failing. Otherwise its result is unknown until the first run, and the node
	// cannot acquire the groups that depend on it.
	InitFail bool `json:"init_fail,omitempty"`
	Reverse  bool `json:"reverse,omitempty"` // default for CheckUse.Reverse
}

// Same reports whether c and other run the same test on the same schedule, so that the current result remains valid
// when one replaces the other.
func (c *Check) Same(other *Check) bool {
	return reflect.DeepEqual(c.withoutScoring(), other.withoutScoring())
}

// Target returns the IP address to which the check connects. It returns false if the check names none.
func (c *Check) Target() (netip.Addr, bool) {
	var host string
	switch {
	case c.TCP != "":
		host, _, _ = net.SplitHostPort(c.TCP)
	case c.DNS != nil:
		host, _, _ = net.SplitHostPort(c.DNS.HostPort())
	case c.Ping != nil:
		host = c.Ping.Address
	case c.ARP != nil:
		host = c.ARP.Address
	case c.HTTP != nil:
		if u, err := url.Parse(c.HTTP.URL); err == nil {
			host = u.Hostname()
		}
	}
	ip, err := netip.ParseAddr(host)
	return ip.WithZone(""), err == nil
}

// withoutScoring returns a copy of c without the fields that only affect how a result is interpreted.
func (c *Check) withoutScoring() Check {
	test := *c
	test.Weight = 0
	test.Reverse = false
	if test.About != AboutService {
		test.About = ""
	}
	return test
}

// DefaultStartPeriod is the default of [Check.StartPeriod].
const DefaultStartPeriod = 10 * time.Second

// About says what the failure of a check indicates.
type About string

// The values of About.
const (
	// AboutHost means that the node is unhealthy.
	AboutHost About = "host"
	// AboutRole means that another node has a role, such as database primary. The failure is not a fault.
	AboutRole About = "role"
	// AboutOutside means that a shared resource, such as the gateway, is unreachable. The failure counts against the
	// node only if the check succeeds on another node.
	AboutOutside About = "outside"
	// AboutService means that the service behind a group's addresses does not work. The check counts only on the holder.
	AboutService About = "service"
)

// ScriptCheck is a program with its arguments. Exit status 0 means success.
type ScriptCheck struct {
	Path string   `json:"path" yaml:",alone"`
	Args []string `json:"args,omitempty"`
}

// HTTPCheck requires a GET request for URL to return Status.
type HTTPCheck struct {
	URL      string `json:"url" yaml:",alone"`
	Host     string `json:"host,omitempty"`     // the virtual host, if it is not the one in URL
	Status   int    `json:"status,omitempty"`   // 0 accepts 200 to 399, but see [State.CheckToRun]
	Insecure bool   `json:"insecure,omitempty"` // skip verification of the server's certificate
	Follow   bool   `json:"follow,omitempty"`   // follow redirects
	// Certificate is the path, on each node, of a file with a client certificate and its key. It is optional.
	Certificate string `json:"certificate,omitempty"`
}

// DNSCheck requires a name server to return at least one record for a query.
type DNSCheck struct {
	Name   string `json:"name" yaml:",alone"`
	Server string `json:"server"` // an IP address, with or without a port
	Type   string `json:"type"`   // the type of the record, such as "A"
}

// HostPort returns the server's address with its port, which is 53 by default.
func (c DNSCheck) HostPort() string {
	if _, err := netip.ParseAddr(c.Server); err == nil {
		return net.JoinHostPort(c.Server, "53")
	}
	return c.Server
}

// ProcessCheck requires a number of processes with a given name to be running.
type ProcessCheck struct {
	Name        string `json:"name" yaml:",alone"`
	FullCommand bool   `json:"full_command,omitempty"` // match Name against the whole command line
	Quorum      int    `json:"quorum"`                 // minimum number of processes
	QuorumMax   int    `json:"quorum_max,omitempty"`   // maximum number of processes; 0 means no limit
}

// PingCheck requires an address to reply to ICMP echo requests.
type PingCheck struct {
	Address   string `json:"address" yaml:",alone"`
	Interface string `json:"interface,omitempty"` // outgoing interface; by default the routing table decides
	Count     int    `json:"count"`               // maximum number of requests per run
	Answers   int    `json:"answers"`             // number of replies required
}

// ARPCheck requires a neighbour to reply to ARP or, for IPv6, to neighbour solicitations.
type ARPCheck struct {
	Address   string `json:"address" yaml:",alone"`
	Interface string `json:"interface"`
}

// BondCheck requires a bond or team device to have enough usable links.
type BondCheck struct {
	Name  string `json:"name" yaml:",alone"`
	Links int    `json:"links,omitempty"` // minimum number of links; 0 means all
}

// MaxWeight is the largest absolute value of a weight. Priorities range from 1 to 254, so a larger one would have no
// further effect.
const MaxWeight = 254

// CheckUse makes a group depend on a check. The rules are those of keepalived:
//
//   - A negative weight is added to the priority while the check fails.
//   - A positive weight is added while the check succeeds.
//   - With weight 0, the node cannot hold the group while the check fails.
//
// Reverse negates the amount that is added, but does not change when it is added. With weight 0, Reverse excludes the
// node while the check succeeds.
type CheckUse struct {
	Name    string `json:"name" yaml:",alone"`
	Weight  int    `json:"weight"`
	Reverse bool   `json:"reverse,omitempty"`
}

// Adds returns what the check adds to the priority for the given result, and the most that it adds for either result.
func (u CheckUse) Adds(fails bool) (by, most int) {
	amount := u.Weight
	if u.Reverse {
		amount = -amount
	}
	if fails == (u.Weight < 0) {
		by = amount
	}
	return by, max(amount, 0)
}

// Excludes reports whether the given result prevents a node from holding the group.
func (u CheckUse) Excludes(fails bool) bool { return u.Weight == 0 && fails != u.Reverse }
