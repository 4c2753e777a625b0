package spec

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"
	"golang.org/x/net/http/httpguts"

	"vipd/cluster/core/state"
)

func (c *checker) check(path string, check *state.Check) {
	c.once(path+".name", "check "+check.Name, "rename one of them")
	c.known[check.Name] = check
	c.kind(path, check)
	if check.About != state.AboutService {
		if check.StartPeriod != 0 {
			c.doc.Add(path+".start_period", "only a service check waits for its service to start",
				"add `about: service`, or remove `start_period`")
		}
		return
	}
	for key, isSet := range map[string]bool{"weight": check.Weight != 0, "reverse": check.Reverse, "init_fail": check.InitFail} {
		if isSet {
			c.doc.Add(path+"."+key, serviceCheckHasNoScore, "remove `"+key+"`, or use a separate check with `about: host`")
		}
	}
}

const serviceCheckHasNoScore = "a service check counts only on the holder, so it cannot change which node is preferred"

// kinds names the fields of state.Check that select the kind of check.
var kinds = []string{"Script", "TCP", "HTTP", "DNS", "Process", "Unit", "File", "Interface", "Ping", "ARP", "Bond"}

// kindsOf returns the names of the kind fields that are set. A valid check has exactly one.
func kindsOf(check *state.Check) []string {
	fields := reflect.ValueOf(check).Elem()
	return slices.DeleteFunc(slices.Clone(kinds), func(name string) bool { return fields.FieldByName(name).IsZero() })
}

// kind verifies that the check has exactly one kind, and validates the settings of that kind.
func (c *checker) kind(path string, check *state.Check) {
	present := kindsOf(check)
	for i, name := range present {
		present[i] = strings.ToLower(name)
	}
	if len(present) == 0 {
		c.doc.Add(path, "the check has no kind",
			fmt.Sprintf("add one of `%s`", strings.ToLower(strings.Join(kinds, "`, `"))))
		return
	}
	if len(present) > 1 {
		c.doc.Add(path+"."+present[1], fmt.Sprintf("the check has both `%s` and `%s`", present[0], present[1]),
			"split it into two checks")
	}
	key := path + "." + present[0]
	switch present[0] {
	case "script":
		c.script(key, check.Script)
	case "tcp":
		c.tcp(key, check.TCP)
	case "http":
		c.http(key, check.HTTP)
	case "dns":
		c.dns(key, check.DNS)
	case "process":
		c.process(key, check.Process)
	case "file":
		c.doc.AddError(key, CheckPath(check.File, "/run/vipd/maintenance"))
	case "ping":
		at := key
		if c.doc.Has(key + ".address") {
			at += ".address"
		}
		c.host(at, check.Ping.Address, check.Ping.Interface)
		if check.Ping.Answers > check.Ping.Count && !c.doc.Failed(key+".count") {
			c.doc.Add(key+".answers", fmt.Sprintf("%d is out of range", check.Ping.Answers),
				fmt.Sprintf("use 1 to `count`, which is %d", check.Ping.Count))
		}
	case "arp":
		c.host(key+".address", check.ARP.Address, check.ARP.Interface)
	}
}

func (c *checker) script(key string, s *state.ScriptCheck) {
	isShortForm := c.doc.Has(key) && !c.doc.Has(key+".path")
	if path, rest, hasArgs := strings.Cut(s.Path, " "); hasArgs && isShortForm {
		c.doc.Add(key, "scripts are not run by a shell, so arguments need their own key",
			fmt.Sprintf("write `{path: %s, args: [%s]}`", Short(path), Short(strings.Join(strings.Fields(rest), ", "))))
	}
	c.doc.AddError(key, CheckPath(s.Path, "/etc/vipd/scripts/check-haproxy"))
	if len(s.Args) > maxArgs {
		c.doc.Add(key+".args", fmt.Sprintf("there are %d arguments", len(s.Args)), fmt.Sprintf("use at most %d", maxArgs))
	}
	if i := slices.IndexFunc(s.Args, func(arg string) bool { return len(arg) > maxArgBytes }); i >= 0 {
		c.doc.Add(key+".args", fmt.Sprintf("an argument has %d bytes", len(s.Args[i])), fmt.Sprintf("use at most %d", maxArgBytes))
	}
	if slices.Contains(s.Args, NotShown) {
		c.doc.Add(key+".args", "they were redacted", "fill them in, or run `vipctl get` as a user with write access")
	}
	if strings.ContainsRune(strings.Join(s.Args, ""), 0) {
		c.doc.Add(key+".args", "an argument contains a zero byte", "remove it")
	}
}

func (c *checker) tcp(key, at string) {
	host, port, err := net.SplitHostPort(at)
	n, portErr := strconv.Atoi(port)
	validPort := portErr == nil && n >= 1 && n <= 65535
	if err != nil || host == "" || !validPort {
		c.doc.Add(key, fmt.Sprintf("%q is not a host and a port", Short(at)),
			"write it as 127.0.0.1:443 or \"[::1]:443\"")
	}
}

func (c *checker) http(key string, h *state.HTTPCheck) {
	u, err := url.Parse(h.URL)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	switch {
	case !isHTTP || u.Host == "":
		c.doc.Add(key, fmt.Sprintf("%q is not an HTTP URL", Short(h.URL)), "write it as http://127.0.0.1:8080/health")
	case u.User != nil:
		c.doc.Add(key, "the URL has a password, which every node and log would see",
			"use an endpoint that needs no password")
	case strings.HasSuffix(h.URL, "?"+NotShown):
		c.doc.Add(key, "the query was redacted", "fill it in, or run `vipctl get` as a user with write access")
	}
	if h.Host != "" && (!httpguts.ValidHostHeader(h.Host) || strings.HasSuffix(h.Host, ":")) {
		c.doc.Add(key+".host", fmt.Sprintf("%q is not a host name", Short(h.Host)), "write it as www.example.org, without http://")
	}
	if h.Certificate == "" {
		return
	}
	c.doc.AddError(key+".certificate", CheckPath(h.Certificate, "/etc/vipd/check.pem"))
	if u != nil && u.Scheme != "https" {
		c.doc.Add(key+".certificate", "a client certificate requires HTTPS",
			"write https:// in `url`, or remove `certificate`")
	}
}

func (c *checker) dns(key string, d *state.DNSCheck) {
	if _, isName := dns.IsDomainName(d.Name); !isName && d.Name != "" {
		c.doc.Add(key, fmt.Sprintf("%q is not a domain name", Short(d.Name)), "write a name that the server resolves, such as example.org")
	}
	if _, err := netip.ParseAddr(d.Name); err == nil {
		c.doc.Add(key, d.Name+" is an address, but this is the name to look up",
			fmt.Sprintf("write `{name: example.org, server: %q}`", d.Name))
	}
	if server, err := netip.ParseAddrPort(d.HostPort()); err != nil || server.Port() == 0 {
		c.doc.Add(key+".server", fmt.Sprintf("%q is not an address", Short(d.Server)),
			"write it as 127.0.0.1, 127.0.0.1:5353 or \"[::1]:53\"")
	}
}

func (c *checker) process(key string, p *state.ProcessCheck) {
	if !p.FullCommand && strings.ContainsAny(p.Name, "/ ") {
		c.doc.Add(key, fmt.Sprintf("%q is not a plain process name", Short(p.Name)),
			"write the name alone, or the whole command line with `full_command: true`")
	}
	if p.QuorumMax < 0 || (p.QuorumMax != 0 && p.QuorumMax < p.Quorum) {
		c.doc.Add(key+".quorum_max", fmt.Sprintf("%d is less than the quorum", p.QuorumMax),
			"use no less than `quorum`, or leave it out for no limit")
	}
	if p.Quorum == 0 && p.QuorumMax == 0 {
		c.doc.Add(key+".quorum", "with 0 the check never fails", "use 1 or more")
	}
}

// host validates the target of a ping or arp check.
func (c *checker) host(key, address, link string) {
	ip, err := netip.ParseAddr(address)
	switch {
	case err != nil || ip.Zone() != "" || ip.Is4In6():
		c.doc.Add(key, fmt.Sprintf("%q is not an address", Short(address)),
			"write it as 192.0.2.1 or \"2001:db8::1\"; host names are not supported, because the check would depend on DNS")
	case ip.IsUnspecified() || ip.IsMulticast() || ip == limitedBroadcast:
		c.doc.Add(key, address+" is not a host address", "use the address of the gateway or of another host")
	case ip.Is6() && ip.IsLinkLocalUnicast() && link == "":
		c.doc.Add(key, address+" is link-local and needs an interface", "add `interface: eth0`")
	}
}

// groupChecks verifies that a group refers only to checks that are defined, and to each at most once.
func (c *checker) groupChecks(path string, g *state.Group) {
	for i, u := range g.Checks {
		key := fmt.Sprintf("%s.checks[%d]", path, i)
		switch {
		case c.known[u.Name] == nil:
			remedy := "define it in the top-level `checks:` list"
			if known := Nearest(u.Name, slices.Sorted(maps.Keys(c.known))); known != "" {
				remedy += fmt.Sprintf("; did you mean `%s`?", known)
			}
			c.doc.Add(key, fmt.Sprintf("there is no check %s", Quoted(u.Name)), remedy)
		case c.known[u.Name].About == state.AboutService && (u.Weight != c.known[u.Name].Weight || u.Reverse != c.known[u.Name].Reverse):
			c.doc.Add(key, serviceCheckHasNoScore, "write only its name")
		case slices.ContainsFunc(g.Checks[:i], func(o state.CheckUse) bool { return o.Name == u.Name }):
			c.doc.Add(key, fmt.Sprintf("%s is listed twice", u.Name), "remove one of them")
		}
	}
}
