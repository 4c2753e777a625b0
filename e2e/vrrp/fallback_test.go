package vrrp

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/probe"
)

// fallingBack is the flavour of these tests.
var fallingBack = flavour{
	section: state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond}, address: "10.9.0.50/24",
	lines: "  version 3\n  advert_int 0.1\n",
}

func fallbackGroup(f flavour) state.Group {
	g := group(f.section, f.address)
	g.OnQuorumLoss = state.QuorumLossVRRP
	return g
}

// alone is the state of VRRP in which a node says that it speaks for the group without a lease; empty if it does
// not.
func alone(ctx context.Context, n *harness.Node) (state string, warnings condition.List, err error) {
	status, err := n.Status(ctx)
	for _, g := range status.Groups {
		if g.VRRP != nil && g.VRRP.Fallback {
			state = g.VRRP.State
		}
	}
	return state, status.Conditions, err
}

// says waits until a node is alone in a state.
func (s *scenario) says(n *harness.Node, want string) {
	s.Helper()
	s.Await(fmt.Sprintf("%s alone is %q", n, want), func(ctx context.Context) error {
		got, warnings, err := alone(ctx, n)
		if err == nil && got != want {
			err = fmt.Errorf("it is %q; warnings %q", got, warnings)
		}
		return err
	})
}

// loneMaster waits until all nodes are alone and agree on a master, and returns it. Before, two may have become master at once.
func (s *scenario) loneMaster() (master *harness.Node) {
	s.Helper()
	s.Await("one node alone is MASTER, and the others are BACKUP", func(ctx context.Context) error {
		nodes := map[string][]*harness.Node{}
		for _, n := range s.Nodes {
			state, _, err := alone(ctx, n)
			if err != nil {
				return err
			}
			nodes[state] = append(nodes[state], n)
		}
		if len(nodes["MASTER"]) != 1 || len(nodes["BACKUP"]) != len(s.Nodes)-1 {
			return fmt.Errorf("they are %v", nodes)
		}
		master = nodes["MASTER"][0]
		return nil
	})
	return master
}

// The last of three nodes goes on by VRRP alone when the other two are killed. When one comes back the consensus
// decides again, and nobody has seen two holders.
func TestFallBack(t *testing.T) {
	t.Parallel()
	f := fallingBack
	s := form(t, 3)
	s.apply(fallbackGroup(f))
	s.becomes("MASTER")
	w := s.watch(f.addr())
	w.answered("")

	last := s.Except(s.holder())[0]
	for _, n := range s.Except(last) {
		s.Must(n.Kill())
	}
	at := time.Now()
	w.answeredByCluster(at.Add(time.Second), nil)
	t.Logf("%s answered %v after the others were killed", last, time.Since(at).Round(time.Millisecond))
	s.says(last, "MASTER")
	w.answered(last.Host.Name)

	t.Log("held up for a moment, it is silent, and goes on at once")
	at = time.Now()
	s.Must(last.Stop())
	s.Await("nobody answers", func(context.Context) error { return w.silentFor(100 * time.Millisecond) })
	s.Must(last.Cont())
	w.answered(last.Host.Name)
	if silence := w.longestSilence(at); silence > time.Second+loaded {
		t.Errorf("nobody answered for %v", silence)
	}

	t.Log("suspended, it is silent; resumed, it listens first and goes on")
	s.Must(last.Stop())
	s.Await("nobody answers", func(context.Context) error { return w.silentFor(1500 * time.Millisecond) })
	s.Must(last.Cont())
	s.says(last, "")
	w.answered(last.Host.Name)

	other := s.Except(last)[0]
	t.Logf("%s comes back", other)
	at = time.Now()
	s.Must(other.Restart(s.Wait()))
	s.says(last, "")
	s.Must(last.AwaitLease(s.Wait()))
	s.becomes("MASTER")
	w.answered("")
	t.Logf("the consensus had decided after %v; the longest silence since was %v", time.Since(at).Round(time.Millisecond), w.longestSilence(at).Round(time.Millisecond))
}

// The holder keeps serving without an interruption when both other voters are killed.
func TestHolderOfThreeGoesOn(t *testing.T) {
	t.Parallel()
	f := fallingBack
	s := form(t, 3)
	s.apply(fallbackGroup(f))
	s.becomes("MASTER")
	w := s.watch(f.addr())
	holder := s.holder()
	w.answered(holder.Host.Name)

	at := time.Now()
	for _, n := range s.Except(holder) {
		s.Must(n.Kill())
	}
	s.says(holder, "MASTER")
	w.answered(holder.Host.Name)
	downtime := w.longestSilence(at)
	t.Logf("longest downtime: %v", downtime)
	if downtime > 100*time.Millisecond+loaded {
		t.Errorf("the address was down for %v", downtime)
	}
}

// Of two hosts and nothing else either goes on alone, as with keepalived: the holder without a pause, and the other one when it has
// missed three adverts.
func TestPairGoesOn(t *testing.T) {
	t.Parallel()
	f := fallingBack
	s := form(t, 2)
	s.apply(fallbackGroup(f))
	s.becomes("MASTER")
	w := s.watch(f.addr())
	holder := s.holder()
	w.answered(holder.Host.Name)
	other := s.Except(holder)[0]
	silent := func(what string, since time.Time, most time.Duration) {
		t.Helper()
		silence := w.longestSilence(since)
		t.Logf("%s: nobody answered for %v", what, silence)
		if silence > most {
			t.Errorf("%s: nobody answered for %v, want at most %v", what, silence, most)
		}
	}

	at := time.Now()
	s.Must(other.Kill())
	s.says(holder, "MASTER")
	w.answered(holder.Host.Name)
	silent("the standby is killed", at, 100*time.Millisecond)

	at = time.Now()
	s.Must(other.Restart(s.Wait()))
	s.says(holder, "")
	s.Must(holder.AwaitLease(s.Wait()))
	s.becomes("MASTER")
	w.answered("")
	silent("the standby is back", at, 100*time.Millisecond)

	at = time.Now()
	w.merges = 500 * time.Millisecond // until VRRP has decided between them
	s.Must(other.Host.Port.Cut())
	s.says(holder, "MASTER")
	s.says(other, "MASTER")
	s.Must(other.Host.Port.Repair())
	s.Must(s.AwaitHealthy(s.Wait()))
	s.says(holder, "")
	s.says(other, "")
	w.answered("")
	silent("the standby was cut off", at, 100*time.Millisecond)

	holder = s.holder()
	other = s.Except(holder)[0]
	at = time.Now()
	s.Must(holder.Kill())
	w.answered(other.Host.Name)
	silent("the holder is killed", at, time.Second)
}

// Each of two hosts is preferred for a group. They were cut off from each other. When they meet again, each has what VRRP left it, and
// the voters confirm that.
func TestPairSharesGroups(t *testing.T) {
	t.Parallel()
	s := form(t, 2)
	web, mail := fallbackGroup(fallingBack), fallbackGroup(fallingBack)
	web.Priorities = map[string]int{"node1": 150, "node2": 50}
	mail.Name, mail.Addresses[0].Prefix = "mail", netip.MustParsePrefix("10.9.0.51/24")
	mail.VRRP.RouterID++
	mail.Priorities = map[string]int{"node1": 50, "node2": 150}
	s.apply(web, mail)
	holds := func() {
		t.Helper()
		s.Must(s.AwaitHolder(s.Wait(), "web", s.Node("node1")))
		s.Must(s.AwaitHolder(s.Wait(), "mail", s.Node("node2")))
	}
	holds()
	s.Must(s.Nodes[0].Host.Port.Cut())
	for _, n := range s.Nodes {
		s.says(n, "MASTER")
	}
	s.Must(s.Nodes[0].Host.Port.Repair())
	for _, n := range s.Nodes {
		s.says(n, "")
		s.Must(n.AwaitLease(s.Wait()))
	}
	holds()
}

// Two and one with a keepalived: the one goes on beside the keepalived, by priority, and neither part notices the
// other before they meet.
func TestFallBackBesideKeepalived(t *testing.T) {
	t.Parallel()
	f := fallingBack
	s := form(t, 3)
	s.apply(fallbackGroup(f))
	s.becomes("MASTER")
	s.peer.start(instance("  priority 60\n"+f.lines, f.address))
	w := s.watch(f.addr())
	holder := s.holder()
	w.answered(holder.Host.Name)
	w.merges = 500 * time.Millisecond // when the parts meet, each has a holder

	lone := s.Except(holder)[0]
	majority := append(harness.HostsOf(s.Except(lone)...), s.Lab.Client)
	s.Must(s.Lab.Partition(majority, []*lab.Host{lone.Host, s.peer.host}))
	s.says(lone, "MASTER")
	// keepalived may have been master for a moment, if its timer expired before the node's first advert.
	s.peer.said("Entering BACKUP STATE", 1+s.peer.masters())
	if holder = s.holder(); holder == lone {
		t.Errorf("%s holds the group by consensus", lone)
	}
	w.answered(holder.Host.Name)

	t.Log("the parts meet")
	at := time.Now()
	s.Must(s.Lab.Heal())
	s.says(lone, "")
	s.Must(s.AwaitHealthy(s.Wait()))
	w.answered(s.holder().Host.Name)
	t.Logf("the cluster was whole after %v", time.Since(at).Round(time.Millisecond))
	s.peer.stop()
}

// Nodes that lost each other and still meet on the network of the addresses have one holder there: the first of
// those without a lease, until two of them are a majority again and overrule it, whatever the priorities.
func TestLongFallBackOnAnotherNetwork(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	need.Tools(t, program)
	f := flavour{section: fallingBack.section, address: "10.10.0.50/24"}
	s := on(t, harness.New(t, harness.Options{Nodes: 3, Lab: lab.Options{SecondNetwork: true}}))
	s.Must(s.AwaitHealthy(s.Wait()))
	g := fallbackGroup(f)
	g.Interface, g.Addresses[0].Interface = "eth1", "eth1"
	g.Priorities = map[string]int{"node1": 150, "node2": 80, "node3": 90}
	g.VRRP.Priority = 70           // less than what each advertises alone
	g.Damping = new(time.Duration) // none: it is to come back, also after the machine was held up
	s.apply(g)
	s.becomes("MASTER")
	w := s.watchSecond(f.addr())
	best := s.Node("node1")
	w.answered(best.Host.Name)

	t.Log("the holder is cut off from the others: they serve, and it does not take what they advertise")
	s.Must(best.Host.Port.Cut())
	s.says(best, "BACKUP")
	holder := s.holder()
	w.answered(holder.Host.Name)
	s.Must(best.Host.Port.Repair())
	s.Must(s.AwaitHealthy(s.Wait()))
	s.Must(s.AwaitHolder(s.Wait(), "web", best))
	w.answered(best.Host.Name)

	t.Log("all are cut off from each other: one of them, and it is left alone")
	for _, n := range s.Nodes {
		s.Must(n.Host.Port.Cut())
	}
	w.merges = 500 * time.Millisecond // two may become master at once
	lone := s.loneMaster()
	w = s.watchSecond(f.addr())
	w.leaseless = true
	w.answered(lone.Host.Name)

	t.Log("the other two are a majority again")
	at := time.Now()
	for _, n := range s.Except(lone) {
		s.Must(n.Host.Port.Repair())
	}
	s.says(lone, "BACKUP")
	w.answeredByCluster(at, lone)
	t.Logf("the majority had the address after %v", time.Since(at).Round(time.Millisecond))
	s.Must(s.AwaitGroup(s.Wait(), "web", "is that of the majority", func(g api.GroupStatus) bool {
		return g.Holder != lone.Name && g.VRRP.State == "MASTER" && !g.VRRP.Fallback
	}))
	w.answered(s.holder().Host.Name)
	s.says(lone, "BACKUP")
}

// watchSecond watches addresses on the second network.
func (s *scenario) watchSecond(addrs ...netip.Addr) *watch {
	s.Helper()
	o := s.ProbeOptions(addrs...)
	second := s.Lab.Client.Second
	o.Interface, o.Source4, o.Source6 = second.Interface, second.IPv4.Addr(), second.IPv6.Addr()
	o.Hosts = nil
	for _, h := range s.Lab.Hosts {
		o.Hosts = append(o.Hosts, probe.Station{Name: h.Name, MAC: h.Second.MAC})
	}
	return s.watchWith(o)
}

// silentFor reports whether nobody has answered an echo for a time.
func (w *watch) silentFor(d time.Duration) error {
	rec := w.probe.Since(time.Now().Add(-d))
	for _, e := range rec.Events {
		if !e.Announcement {
			return fmt.Errorf("%s answered %v ago", rec.Hosts[e.Host].Name, time.Since(time.Unix(0, e.Received)))
		}
	}
	return nil
}

// longestSilence returns the longest time without an answer that ended after a time.
func (w *watch) longestSilence(from time.Time) (longest time.Duration) {
	for _, silence := range w.probe.Outages(w.addrs[0], from) {
		longest = max(longest, silence.Duration-silence.Stalled)
	}
	return longest
}
