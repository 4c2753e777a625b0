package bond

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

// settleTimeout bounds waits for changes that take the kernel about a second on an idle machine.
const settleTimeout = 30 * time.Second

func (h *host) status(name string) Status {
	h.t.Helper()
	var s Status
	h.must("status of "+name, func() (err error) {
		s, err = readStatus(name)
		return err
	})
	return s
}

// awaitStatus waits until the status of a link fulfils a condition, and returns it.
func (h *host) awaitStatus(name, what string, cond func(Status) bool) Status {
	h.t.Helper()
	var s Status
	h.eventually(what, settleTimeout, func() (_ bool, err error) {
		s, err = readStatus(name)
		return cond(s), err
	})
	return s
}

// checkDiagnosis checks that a diagnosis contains a text, or that it is empty.
func checkDiagnosis(t *testing.T, s Status, want string) {
	t.Helper()
	var all []string
	for _, f := range Diagnose(s) {
		all = append(all, f.String())
	}
	if text := strings.Join(all, "\n"); want == "" && text != "" || !strings.Contains(text, want) {
		t.Errorf("diagnosis: want %q, got\n%s\nof %+v", want, text, s)
	}
}

// settled reports whether both ends of a link are collecting and distributing, if LACP is in use.
func (m MemberStatus) settled() bool {
	return m.LACP == nil || strings.Contains(m.LACP.Actor, "collecting, distributing") &&
		strings.Contains(m.LACP.Partner, "collecting, distributing")
}

// peerModes contains the other end of a bond for each mode: another bond, or "" for a switch without configuration.
var peerModes = map[string]string{
	"balance-rr": "balance-xor", "active-backup": "", "balance-xor": "balance-xor", "broadcast": "broadcast",
	"802.3ad": "802.3ad", "balance-tlb": "", "balance-alb": "",
}

// In each mode, traffic continues when either cable fails and is repaired. Status and Health report the failure.
func TestKernelCableFailsAndIsRepaired(t *testing.T) {
	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			h := newHost(t, "host")
			peer := newHost(t, "switch")
			h.connect("eth0", peer, "p0")
			h.connect("eth1", peer, "p1")
			extra := ""
			if mode == "802.3ad" {
				extra = ", lacp_rate: fast"
			}
			if peerModes[mode] == "" {
				peer.addBridge("trunk", "p0", "p1")
				peer.address("trunk", "10.0.0.1/24")
			} else {
				peer.mustApply(parse(t, "{name: trunk, mode: "+peerModes[mode]+
					", miimon: 20, members: [p0, p1], addresses: [10.0.0.1/24]"+extra+"}"))
			}
			h.mustApply(parse(t,
				"{name: bond0, mode: "+mode+", miimon: 20, members: [eth0, eth1], addresses: [10.0.0.9/24]"+extra+"}"))
			bothUsable := func(s Status) bool {
				return s.Usable() == 2 && s.Carrier &&
					!slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return !m.settled() })
			}
			h.awaitStatus("bond0", "two usable links", bothUsable)
			h.echo("10.0.0.9:7")
			p := peer.startProbe("10.0.0.9:7", 5*time.Millisecond)
			p.awaitReplies(t, peer, "initial replies", settleTimeout)
			h.awaitStatus("bond0", "no findings", func(s Status) bool { return len(Diagnose(s)) == 0 })
			for i, port := range []string{"p0", "p1"} {
				pulled := time.Now()
				peer.down(port)
				s := h.awaitStatus("bond0", port+" lost", func(s Status) bool {
					return s.Usable() == 1 && s.Members[i].Link == "down"
				})
				if s.Members[i].Failures == 0 {
					t.Errorf("%s lost: member %+v", port, s.Members[i])
				}
				if health := s.Health(0); health.Unfit || health.Missing != 1 {
					t.Errorf("%s lost: health %v, %d, %q", port, !health.Unfit, health.Missing, health.Reason)
				}
				p.awaitReplies(t, peer, "replies without "+port, settleTimeout)
				t.Logf("downtime after losing %s: %s", port, p.downtime(pulled, time.Now()).Round(time.Millisecond))
				peer.up(port)
				h.awaitStatus("bond0", port+" repaired", bothUsable)
				peer.awaitForwarding(port)
				p.awaitReplies(t, peer, "replies with "+port+" back", settleTimeout)
			}
			peer.down("p0", "p1")
			s := h.awaitStatus("bond0", "all lost", func(s Status) bool { return s.Usable() == 0 })
			if health := s.Health(0); !health.Unfit {
				t.Errorf("all lost: still eligible, %q", health.Reason)
			}
		})
	}
}

// A second bond acts as the switch, with and without LACP.
func TestKernelLACP(t *testing.T) {
	h := newHost(t, "host")
	peer := newHost(t, "switch")
	h.connect("eth0", peer, "p0")
	h.connect("eth1", peer, "p1")
	const lag = "{name: lag, mode: 802.3ad, lacp_rate: fast, miimon: 20, members: [%s]}"
	peer.mustApply(parse(t, strings.Replace(lag, "%s", "p0, p1", 1)))
	h.mustApply(parse(t, "{name: bond0, mode: 802.3ad, lacp_rate: fast, miimon: 20, members: [eth0, eth1]}"))
	s := h.awaitStatus("bond0", "both links in one aggregator", func(s Status) bool {
		return s.LACP != nil && s.LACP.Ports == 2 && s.Members[0].settled() && s.Members[1].settled()
	})
	if want := peer.status("lag").MAC; s.LACP.PartnerMAC != want || s.Members[0].LACP.PartnerMAC != want {
		t.Errorf("partner %s, of eth0 %s, want %s", s.LACP.PartnerMAC, s.Members[0].LACP.PartnerMAC, want)
	}
	if got := s.Members[0].LACP.Actor; got != "active, short timeout, aggregating, in sync, collecting, distributing" {
		t.Errorf("actor state of eth0: %s", got)
	}
	checkDiagnosis(t, s, "")

	// One port of the switch loses its LACP configuration.
	peer.mustApply(parse(t, strings.Replace(lag, "%s", "p0", 1)))
	peer.up("p1")
	s = h.awaitStatus("bond0", "eth1 out of the aggregator",
		func(s Status) bool { return s.Members[1].Carrier && s.Usable() == 1 })
	s = h.awaitStatus("bond0", "eth1 without partner", func(s Status) bool {
		return strings.Contains(s.Members[1].LACP.Actor, "defaulted")
	})
	checkDiagnosis(t, s, "eth1: unused, because its switch port does not respond to LACP")

	// The whole switch loses its LACP configuration.
	peer.must("no lag", func() error { return onLink("lag", netlink.LinkDel) })
	peer.addBridge("br0", "p0", "p1")
	s = h.awaitStatus("bond0", "no partner", func(s Status) bool { return s.Usable() == 1 && s.LACP.PartnerMAC == noMAC })
	checkDiagnosis(t, s, "the switch does not respond to LACP")
}

// ARP monitoring detects a dead network behind a working port.
func TestKernelDeadUpstream(t *testing.T) {
	h := newHost(t, "host")
	peer := newHost(t, "switch")
	router := newHost(t, "router")
	h.connect("eth0", peer, "p0")
	h.connect("eth1", peer, "p1")
	router.connect("eth0", peer, "p9")
	peer.addBridge("br0", "p0", "p1", "p9")
	router.up("eth0")
	router.address("eth0", "10.0.0.1/24")
	h.mustApply(parse(t, "{name: bond0, members: [eth0, eth1], primary: eth0, addresses: [10.0.0.9/24], "+
		"arp_interval: 100, arp_ip_targets: [10.0.0.1], arp_validate: all}"))
	s := h.awaitStatus("bond0", "both links get ARP replies",
		func(s Status) bool { return s.Usable() == 2 && s.Active == "eth0" })
	checkDiagnosis(t, s, "")
	peer.must("unplug p0 behind the port", func() error { return onLink("p0", netlink.LinkSetNoMaster) })
	// If the monitor has lost both links for a moment, it tries each in turn, and leaves a dead one in the state "fail"
	// instead of "down" (bond_ab_arp_inspect in the kernel).
	usesOnlyEth1 := func(s Status) bool { return s.Active == "eth1" && s.Usable() == 1 }
	s = h.awaitStatus("bond0", "eth0 gets no ARP replies", usesOnlyEth1)
	if !s.Members[0].Carrier {
		t.Error("eth0 lost its carrier; want only the upstream network to fail")
	}
	checkDiagnosis(t, s, "eth0: has a carrier, but gets no ARP replies from 10.0.0.1")
	peer.must("unplug p1 behind the port", func() error { return onLink("p1", netlink.LinkSetNoMaster) })
	s = h.awaitStatus("bond0", "neither link gets ARP replies", func(s Status) bool { return s.Usable() == 0 })
	if h := s.Health(0); !h.Unfit {
		t.Errorf("dead upstream: still eligible, %q", h.Reason)
	}

	h.awaitStatus("bond0", "the monitor has tried eth0 again", func(s Status) bool { return s.Members[0].Link == "fail" })
	peer.attach("br0", "p1")
	s = h.awaitStatus("bond0", "eth1 gets ARP replies again", usesOnlyEth1)
	checkDiagnosis(t, s, "eth0: has a carrier, but gets no ARP replies from 10.0.0.1")
}

func TestKernelWatch(t *testing.T) {
	h := newHost(t, "host")
	peer := newHost(t, "switch")
	h.connect("eth0", peer, "p0")
	h.connect("eth1", peer, "p1")
	peer.up("p0", "p1")
	ctx, cancel := context.WithCancel(t.Context())
	events := make(chan Status)
	ended := make(chan error, 1)
	watch := func() error {
		return Watch(ctx, func(link string, bundled bool) bool { return bundled || link == "bond0" },
			func() (time.Duration, error) {
				now, err := readStatus("bond0")
				if err != nil {
					return 0, err
				}
				select {
				case events <- now:
				case <-ctx.Done():
				}
				return time.Second, nil
			})
	}
	go func() { ended <- h.in(watch) }()
	await := func(what string, cond func(Status) bool) time.Duration {
		t.Helper()
		began := time.Now()
		limit := time.After(settleTimeout)
		for {
			select {
			case s := <-events:
				if cond(s) {
					return time.Since(began)
				}
			case <-limit:
				t.Fatalf("no event: %s", what)
			}
		}
	}
	await("no bond yet", func(s Status) bool { return !s.Exists })
	applied := make(chan error, 1)
	go func() {
		applied <- h.in(func() error {
			_, _, err := Apply(ctx, Config{Name: "bond0", Members: []Member{{Name: "eth0"}, {Name: "eth1"}}, MIIMon: new(20)})
			return err
		})
	}()
	await("two usable links", func(s Status) bool { return s.Usable() == 2 && s.Active == "eth0" })
	if err := <-applied; err != nil {
		t.Fatal(err)
	}
	peer.down("p0")
	took := await("failover", func(s Status) bool { return s.Active == "eth1" && s.Members[0].Link == "down" })
	t.Logf("failover was reported %s after the cable was cut", took.Round(time.Millisecond))
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("Watch ended with %v", err)
	}
}

func TestKernelFailover(t *testing.T) {
	h := newHost(t, "host")
	peer := newHost(t, "switch")
	h.connect("eth0", peer, "p0")
	h.connect("eth1", peer, "p1")
	h.connect("eth2", peer, "p2")
	peer.up("p0", "p1")
	h.mustApply(parse(t, "{name: bond0, miimon: 20, members: [eth0, eth1, eth2]}"))
	h.awaitStatus("bond0", "two usable links", func(s Status) bool { return s.Usable() == 2 && s.Active == "eth0" })
	h.must("failover", func() error { return Failover("bond0", "eth1") })
	if s := h.status("bond0"); s.Active != "eth1" || s.Members[0].Active || !s.Members[1].Active {
		t.Errorf("active member %s", s.Active)
	}
	for member, want := range map[string]string{
		"eth2": "make eth2 the active member of bond0: its link is down",
		"eth7": "make eth7 the active member of bond0: eth7 is not a member",
	} {
		if err := h.in(func() error { return Failover("bond0", member) }); err == nil || err.Error() != want {
			t.Errorf("error %v, want %s", err, want)
		}
	}
	if s := h.status("bond0"); s.Active != "eth1" {
		t.Errorf("a refused failover changed the active member to %s", s.Active)
	}
	h.mustApply(parse(t, "{name: bond0, mode: balance-xor, members: [eth0]}"))
	err := h.in(func() error { return Failover("bond0", "eth0") })
	if err == nil || !strings.Contains(err.Error(), "mode balance-xor has no active member") {
		t.Errorf("error %v", err)
	}
}

// ReadAll finds the links below VLANs and macvlans, and bonds that were not named.
func TestKernelReadAll(t *testing.T) {
	h := newHost(t, "host")
	peer := newHost(t, "switch")
	h.connect("eth0", peer, "p0")
	peer.up("p0")
	h.mustApply(parse(t, "{name: bond0, members: [eth0], miimon: 20}"))
	h.must("VLAN and macvlan", func() error {
		index, err := indexOf("bond0")
		if err != nil {
			return err
		}
		if err := netlink.LinkAdd(&netlink.Vlan{
			LinkAttrs: netlink.LinkAttrs{Name: "bond0.7", ParentIndex: index}, VlanId: 7,
		}); err != nil {
			return err
		}
		if index, err = indexOf("bond0.7"); err != nil {
			return err
		}
		return netlink.LinkAdd(&netlink.Macvlan{
			LinkAttrs: netlink.LinkAttrs{Name: "mac0", ParentIndex: index}, Mode: netlink.MACVLAN_MODE_PRIVATE,
		})
	})
	h.must("read all", func() error {
		all, err := ReadAll("mac0", "eth9")
		if err != nil {
			return err
		}
		if all["mac0"].Lower != "bond0" || all["bond0"].Kind != "bond" || !all["bond0"].Ours ||
			all["eth9"].Exists || len(all) != 3 {
			t.Errorf("read %+v", all)
		}
		return nil
	})
}
