package vrrp_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"vipd/e2e/need"
	"vipd/e2e/poll"
	"vipd/vrrp"
)

// transport is a version, address family and mode of addressing.
type transport struct {
	name     string
	version  uint8
	ipv6     bool
	unicast  bool
	vmac     bool // both sides send and listen on an interface with the virtual MAC
	pass     string
	interval time.Duration
}

var transports = []transport{
	{name: "v2 with a password, multicast", version: 2, pass: "secret", interval: time.Second},
	{name: "v2 without a password, unicast", version: 2, unicast: true, interval: time.Second},
	{name: "v3 over IPv4, multicast", version: 3, interval: 200 * time.Millisecond},
	{name: "v3 over IPv4, unicast", version: 3, unicast: true, interval: 200 * time.Millisecond},
	{name: "v3 over IPv6, multicast", version: 3, ipv6: true, interval: 200 * time.Millisecond},
	{name: "v3 over IPv4, virtual MAC", version: 3, vmac: true, interval: 200 * time.Millisecond},
	{name: "v3 over IPv6, virtual MAC", version: 3, ipv6: true, vmac: true, interval: 200 * time.Millisecond},
	{name: "v3 over IPv6, unicast", version: 3, ipv6: true, unicast: true, interval: 200 * time.Millisecond},
}

// Priorities: keepalived's, and ours below and above it.
const (
	keepalivedPriority = 150
	lowPriority        = 100
	highPriority       = 200
)

func (tr transport) addresses() (ours, keepalived, vip string) {
	if tr.ipv6 {
		return "fe80::1", "fe80::2", "fe80::100"
	}
	return "10.0.0.1", "10.0.0.2", "10.0.0.100"
}

func (tr transport) config() vrrp.Config {
	ours, peer, vip := tr.addresses()
	c := vrrp.Config{
		Version: tr.version, VRID: 51, Priority: lowPriority, Interval: tr.interval, Addresses: ips(vip), Source: ip(ours),
	}
	if tr.unicast {
		c.Peers = ips(peer)
	}
	if tr.pass != "" {
		c.Auth = vrrp.Password(tr.pass)
	}
	return c
}

// keepalived returns the configuration of the other side.
func (tr transport) keepalived() string {
	ours, self, vip := tr.addresses()
	var b strings.Builder
	fmt.Fprint(&b, "vrrp_instance VI_1 {\n state BACKUP\n interface eth0\n virtual_router_id 51\n")
	fmt.Fprintf(&b, " priority %d\n version %d\n advert_int %g\n", keepalivedPriority, tr.version, tr.interval.Seconds())
	if tr.unicast {
		fmt.Fprintf(&b, " unicast_src_ip %s\n unicast_peer {\n  %s\n }\n", self, ours)
	}
	if tr.vmac {
		b.WriteString(" use_vmac vmac51\n")
	}
	if tr.pass != "" {
		fmt.Fprintf(&b, " authentication {\n  auth_type PASS\n  auth_pass %s\n }\n", tr.pass)
	}
	fmt.Fprintf(&b, " virtual_ipaddress {\n  %s\n }\n}\n", vip)
	return b.String()
}

// downInterval returns the time after which a backup with our lower priority takes over.
func (tr transport) downInterval() time.Duration {
	skew := time.Second
	if tr.version == vrrp.V3 {
		skew = tr.interval
	}
	return 3*tr.interval + skew*(256-lowPriority)/256
}

// slack is the additional time that a busy machine may need.
const slack = 10 * time.Second

// TestWithKeepalived tests against Debian's keepalived over every transport. Each side yields to the higher priority.
// Our side inherits, stops cleanly, and takes over when keepalived is killed.
func TestWithKeepalived(t *testing.T) {
	need.Root(t)
	need.Tools(t, "ip", "keepalived")
	for _, tr := range transports {
		t.Run(tr.name, func(t *testing.T) {
			t.Parallel()
			newInterop(t, tr).run()
		})
	}
}

// interop is a test of vipd's machine against keepalived.
type interop struct {
	*testing.T
	tr         transport
	remote     *namespace
	keepalived *keepalived
	ours       *runner
}

func newInterop(t *testing.T, tr transport) *interop {
	local := newNamespace(t, "vipd")
	remote := newNamespace(t, "keepalived")
	cable(t, local, remote)
	d := &interop{T: t, tr: tr, remote: remote}
	d.keepalived = startKeepalived(t, remote, tr.keepalived())
	d.awaitKeepalived("MASTER", 1)
	iface := "eth0"
	if tr.vmac {
		v := vrrp.VirtualMAC{Parent: "eth0", VRID: 51, IPv6: tr.ipv6}
		local.Do(t, v.Create)
		iface = v.LinkName()
	}
	d.ours = startRunner(t, local, iface, tr.config())
	return d
}

func (d *interop) run() {
	d.Log("vipd starts with a lower priority than the master, keepalived, and stays BACKUP")
	d.ours.events <- vrrp.Start{}
	d.eventually("three adverts of keepalived are accepted", func() bool { return d.ours.acceptedCount() >= 3 })
	d.awaitState(vrrp.Backup)

	d.Log("vipd raises its priority above keepalived's and preempts it")
	d.ours.events <- vrrp.SetPriority{Priority: highPriority}
	d.awaitState(vrrp.Master)
	d.awaitKeepalived("BACKUP", 2) // it entered the state once when it started

	d.Log("vipd stops cleanly: keepalived takes over")
	stopped := time.Now()
	d.ours.events <- vrrp.Shutdown{}
	if err := d.ours.send(vrrp.PriorityStop); err != nil {
		d.Fatal(err)
	}
	d.awaitKeepalived("MASTER", 2)
	d.Logf("keepalived is master %v after vipd stopped; its skew is %v",
		time.Since(stopped).Round(time.Millisecond), d.skew())

	d.Log("vipd inherits: keepalived yields to its first advert")
	d.ours.events <- vrrp.Inherit{}
	d.awaitKeepalived("BACKUP", 3)
	d.awaitState(vrrp.Master)

	d.Log("vipd lowers its priority again: keepalived preempts it")
	d.ours.events <- vrrp.SetPriority{Priority: lowPriority}
	d.awaitKeepalived("MASTER", 3)
	d.awaitState(vrrp.Backup)

	d.Log("keepalived is killed: vipd takes over")
	before := d.ours.acceptedCount()
	d.eventually("two more adverts are accepted", func() bool { return d.ours.acceptedCount() >= before+2 })
	d.keepalived.Kill(d)
	sinceAdvert := d.awaitState(vrrp.Master)
	d.Logf("vipd became master %v after the last advert; the down interval is %v",
		sinceAdvert.Round(time.Millisecond), d.tr.downInterval())
	if sinceAdvert < d.tr.downInterval() {
		d.Error("vipd took over before the down interval had passed")
	}
	for _, line := range d.ours.actions() {
		if strings.Contains(line, "drop") || strings.Contains(line, "tolerate") {
			d.Errorf("an advert of keepalived was reported as invalid: %s", line)
		}
	}
}

func (d *interop) skew() time.Duration {
	unit := time.Second
	if d.tr.version == vrrp.V3 {
		unit = d.tr.interval
	}
	return unit * (256 - keepalivedPriority) / 256
}

func (d *interop) eventually(what string, ok func() bool) {
	d.Helper()
	poll.Within(d, 4*d.tr.interval+slack, what, ok)
}

// awaitState waits until our machine is in a state. It returns the time from the last valid advert to the transition.
func (d *interop) awaitState(s vrrp.State) (sinceAdvert time.Duration) {
	d.Helper()
	d.eventually("vipd is "+s.String(), func() (ok bool) {
		sinceAdvert, ok = d.ours.is(s)
		return ok
	})
	return sinceAdvert
}

// awaitKeepalived waits until keepalived has entered a state the given number of times, and has the address only as
// MASTER.
func (d *interop) awaitKeepalived(state string, times int) {
	d.Helper()
	_, _, vip := d.tr.addresses()
	d.eventually(fmt.Sprintf("keepalived has entered %s %d times", state, times), func() bool {
		return d.keepalived.Count("Entering "+state+" STATE") >= times
	})
	d.eventually("keepalived's address matches its state", func() bool {
		has := strings.Contains(d.remote.IP(d, "addr", "show"), vip+"/")
		return has == (state == "MASTER")
	})
}
