package state

import (
	"reflect"
	"slices"
	"time"
)

// Check is something that each node checks on itself, and that groups may depend on. Exactly one of the fields from
// Script to Bond says what is checked.
type Check struct {
	Name      string        `json:"name"`
	Script    *ScriptCheck  `json:"script,omitempty"`
	TCP       string        `json:"tcp,omitempty"` // host:port that has to accept a connection
	HTTP      *HTTPCheck    `json:"http,omitempty"`
	Process   *ProcessCheck `json:"process,omitempty"`
	File      string        `json:"file,omitempty"`      // the number in it, times the weight, is added to the priority
	Interface string        `json:"interface,omitempty"` // that has to be up and running
	Ping      *PingCheck    `json:"ping,omitempty"`
	ARP       *ARPCheck     `json:"arp,omitempty"`
	Bond      *BondCheck    `json:"bond,omitempty"`
	About     About         `json:"about,omitempty"` // empty: AboutHost

	Interval time.Duration `json:"interval"`
	Timeout  time.Duration `json:"timeout"`
	Rise     int           `json:"rise"`   // successes in a row that end a failure
	Fall     int           `json:"fall"`   // failures in a row that make one
	Weight   int           `json:"weight"` // of groups that name no other
	// InitFail makes the check fail until its first run. Otherwise the node is not given a group before that run.
	InitFail bool `json:"init_fail,omitempty"`
	Reverse  bool `json:"reverse,omitempty"` // default for groups
}

// About says what is to blame when a check fails.
type About string

// The values of About.
const (
	AboutHost    About = "host"    // the node that runs it
	AboutRole    About = "role"    // nothing: another node has the role that it looks for, such as a database's primary
	AboutOutside About = "outside" // something outside, such as the gateway, unless it answers another node
)

// ScriptCheck is a program that succeeds with exit status 0.
type ScriptCheck struct {
	Path string   `json:"path" yaml:",alone"`
	Args []string `json:"args,omitempty"`
}

// HTTPCheck is a URL that has to answer with a status.
type HTTPCheck struct {
	URL      string `json:"url" yaml:",alone"`
	Status   int    `json:"status"`
	Insecure bool   `json:"insecure,omitempty"` // certificates are not verified
	Follow   bool   `json:"follow,omitempty"`   // follow redirects
	// Certificate is a file on each node that has a certificate and its key, by which the service knows the node; empty: it asks for none.
	Certificate string `json:"certificate,omitempty"`
}

// ProcessCheck is a process that has to run.
type ProcessCheck struct {
	Name        string `json:"name" yaml:",alone"`
	FullCommand bool   `json:"full_command,omitempty"` // Name is the whole command line
	Quorum      int    `json:"quorum"`                 // at least so many
	QuorumMax   int    `json:"quorum_max,omitempty"`   // at most so many; 0: no limit
}

// PingCheck is an address that has to answer ICMP echo requests.
type PingCheck struct {
	Address   string `json:"address" yaml:",alone"`
	Interface string `json:"interface,omitempty"` // for the requests; empty: by the routes
	Count     int    `json:"count"`               // requests per run, at most
	Answers   int    `json:"answers"`             // how many have to be answered
}

// ARPCheck is an address on an interface's network that has to answer ARP, or IPv6 neighbour discovery.
type ARPCheck struct {
	Address   string `json:"address" yaml:",alone"`
	Interface string `json:"interface"`
}

// BondCheck is a bond or team that needs usable links.
type BondCheck struct {
	Name  string `json:"name" yaml:",alone"`
	Links int    `json:"links,omitempty"` // at least so many; 0: all it has
}

// MaxWeight bounds a weight in both directions. Larger ones would change nothing, since priorities are from 1 to 254.
const MaxWeight = 254

// CheckUse is a group's dependence on a check, with keepalived's rules. A negative weight is added to the priority
// while the check fails, a positive one while it succeeds. Reverse changes the sign of the weight, but not when it
// counts. Without a weight a node cannot hold the group while the check fails, or with Reverse while it succeeds.
type CheckUse struct {
	Name    string `json:"name" yaml:",alone"`
	Weight  int    `json:"weight"`
	Reverse bool   `json:"reverse,omitempty"`
}

// Adds returns what the check adds to a priority in its present state, and the most that it can add.
func (u CheckUse) Adds(fails bool) (by, most int) {
	weight := u.Weight
	if u.Reverse {
		weight = -weight
	}
	if fails == (u.Weight < 0) {
		by = weight
	}
	return by, max(weight, 0)
}

// Excludes reports whether a node cannot hold the group in the check's present state.
func (u CheckUse) Excludes(fails bool) bool { return u.Weight == 0 && fails != u.Reverse }

// Same reports whether two versions of a check test the same thing in the same way, so that a result of one holds for
// the other.
func (c *Check) Same(other *Check) bool {
	a, b := *c, *other
	a.Weight, b.Weight, a.Reverse, b.Reverse, a.About, b.About = 0, 0, false, false, "", ""
	return reflect.DeepEqual(a, b)
}

// LooksForRole reports whether a check fails on nodes that are well, because another one has a role.
func (s *State) LooksForRole(check string) bool {
	return s.Checks[check] != nil && s.Checks[check].About == AboutRole
}

// UsedOn reports whether a node may hold a group that depends on a check, so that it has to run it.
func (s *State) UsedOn(node, check string) bool {
	n := s.Nodes[node]
	return n != nil && !n.IsWitness() && slices.ContainsFunc(s.Catalog().ByCheck[check], func(g *Group) bool { return g.Excludes(n) == "" })
}
