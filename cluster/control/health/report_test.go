package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/vip"
)

// reporterOf returns the reporter of node a, and the reports that it sends.
func reporterOf(view *state.State, parts ...part) (r *Reporter, sent *broadcasts) {
	sent = &broadcasts{}
	host := fakeHost{links: map[string]vip.Interface{
		"eth0": {Up: true, Running: true, IPv6: true}, "eth3": {Up: true, Running: true}, "eth1": {Up: true}, "eth2": {},
		"eth4": {Up: true, Running: true, Master: 9}, "br0": {Index: 9, Name: "br0", Up: true, Running: true},
	}}
	compose := func() (report Report) {
		for _, p := range parts {
			p(&report)
		}
		return report
	}
	return NewReporter(ReporterOptions{
		Self:    state.Identity{Node: "a", DataDirID: "i-a", Incarnation: "r-a"},
		Replica: clustertest.ReplicaOf(view),
		Store:   storeOf(view),
		Peers:   sent,
		Host:    host,
		Links:   fakeLinks{},
		Serves:  func(netip.Addr) bool { return true },
		Compose: compose,
	}), sent
}

// storeOf returns the empty Store of node a.
func storeOf(view *state.State) *Store {
	return storeAt("a", view)
}

// part adds something to each report.
type part func(*Report)

// on returns a group with one address on the given interface.
func on(name, address, link string) state.Group {
	g := clustertest.Group(name, address)
	g.Addresses[0].Interface = link
	return g
}

func TestReportExplainsUnusableInterfaces(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(
		on("good", "10.0.0.1/24", "eth0"),
		on("unplugged", "10.0.0.2/24", "eth1"),
		on("off", "10.0.0.3/24", "eth2"),
		on("absent", "10.0.0.4/24", "eth9"),
		on("foreign", "10.0.0.5/24", "eth0"),
		on("refused", "10.0.0.6/24", "eth0"),
		on("six", "fd00::6/64", "eth0"),
		on("no six", "fd00::7/64", "eth3"),
		on("four", "10.0.0.7/24", "eth3"),
		on("bridged", "10.0.0.8/24", "eth4"),
		on("bridge", "10.0.0.9/24", "br0"),
	))
	r, sent := reporterOf(view, part(func(a *Report) {
		a.GroupProblems = map[string]string{"foreign": "another program has it"}
		a.Refused = map[string]string{"refused": "no buffer space"}
	}))
	r.report()
	clustertest.Diff(t, "reports", 1, len(*sent))

	leader := storeOf(view) // the receiving side
	leader.Receive((*sent)[0])
	h := leader.Cluster().Health()["a"]
	clustertest.Diff(t, "ineligible", map[string]string{
		"unplugged": "its interface eth1 has no carrier", "off": "its interface eth2 is down",
		"absent": "it has no interface eth9", "foreign": "another program has it",
	}, h.Ineligible)
	clustertest.Diff(t, "refused", map[string]string{
		"refused": "no buffer space", "no six": "IPv6 is off on its interface eth3",
		"bridged": "its interface eth4 is a port of br0, which receives its traffic",
	}, h.Refused)
	clustertest.Diff(t, "process", "r-a", h.Incarnation)
	clustertest.Diff(t, "applied", view.Index, leader.Cluster().Report("a").Applied)
}

func TestReportOfUnfitNode(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	r, _ := reporterOf(view)
	r.SetStopping(true)
	r.report()
	clustertest.Diff(t, "unfit", "it stopped serving",
		r.opts.Store.Cluster().Health()["a"].Unfit)

	r, _ = reporterOf(view)
	r.opts.Host = fakeHost{err: errors.New("netlink")}
	r.report()
	clustertest.Diff(t, "unfit", "it cannot read its interfaces: netlink",
		r.opts.Store.Cluster().Health()["a"].Unfit)
}

// An unchanged report wakes no component, and is not sent before the next tick.
func TestUnchangedReportIsNotSent(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	synctest.Test(t, func(t *testing.T) {
		r, sent := reporterOf(view)
		changed := loop.Subscribe(&r.opts.Store.Changed)
		r.report()
		clustertest.Await(t, "the first notification", changed)
		r.report()
		clustertest.Diff(t, "notifications", 0, len(changed))
		r.SetStopping(true)
		r.report()
		clustertest.Diff(t, "notifications", 1, len(changed))
		clustertest.Diff(t, "reports", 2, len(*sent))
	})
}

// A new peer whose first report from this node is lost cannot probe this node until the next report arrives. The wait must
// not exceed a tick, even if the last report was sent between two ticks because of a change.
func TestChangeDoesNotPostponeTheNextReport(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	for offset := time.Duration(0); offset < loop.Tick; offset += loop.Tick / 20 {
		synctest.Test(t, func(t *testing.T) {
			r, _ := reporterOf(view)
			var sent reportCounter
			r.opts.Peers = &sent
			go func() { _ = r.Run(t.Context()) }()
			time.Sleep(loop.UntilTick() + offset)
			r.SetStopping(true)
			synctest.Wait()
			before := sent.Load()

			time.Sleep(loop.Tick)
			synctest.Wait()
			if sent.Load() == before {
				t.Errorf("a report that changed %v after a tick was not repeated within a tick", offset)
			}
		})
	}
}

// The peers measure downtime from reports, so a stall in the middle of one must not hold back the next.
func TestReportIsPromptAfterAStall(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	synctest.Test(t, func(t *testing.T) {
		const stall = 30 * time.Second
		stallOnce := sync.OnceFunc(func() { time.Sleep(stall) })
		r, _ := reporterOf(view, func(*Report) { stallOnce() })
		changed := loop.Subscribe(&r.opts.Store.Changed)
		go func() { _ = r.Run(t.Context()) }()
		<-changed
		resumedAt := time.Now()
		r.SetStopping(true)
		<-changed
		if delay := time.Since(resumedAt); delay > view.Profile.Renew {
			t.Errorf("the next report took %v, want at most a renewal interval", delay)
		}
	})
}

func TestStaleReportsAreIgnored(t *testing.T) {
	r := storeOf(clustertest.ClusterOf(t, "a", "b"))
	receive := func(incarnation string, seq uint64, unfit string) {
		body, err := json.Marshal(Report{Unfit: unfit})
		clustertest.Check(t, err)
		r.Receive(wire.Report{Node: "b", Incarnation: incarnation, Seq: seq, Body: body})
	}
	for _, c := range []struct {
		name, incarnation string
		seq               uint64
		accepted          bool
	}{
		{"first", "r1", 5, true},
		{"earlier", "r1", 4, false},
		{"duplicate", "r1", 5, false},
		{"later", "r1", 6, true},
		{"the next process", "r2", 1, true},
		{"delayed, from the previous process", "r1", 90, false},
		{"the next one again", "r2", 2, true},
	} {
		before := r.Cluster().Report("b")
		want := before.Unfit
		if c.accepted {
			want = c.name
		}
		receive(c.incarnation, c.seq, c.name)
		after := r.Cluster().Report("b")
		clustertest.Diff(t, c.name, want, after.Unfit)
	}
	before := r.Cluster().Report("b")
	r.Receive(wire.Report{Node: "b", Incarnation: "r9", Seq: 9, Body: []byte("{")})
	after := r.Cluster().Report("b")
	clustertest.Diff(t, "after a malformed report", before, after)
}

// A process on a copy of a member's data directory does not silence that member.
func TestReportsOfACopyDoNotPrevail(t *testing.T) {
	r := storeOf(clustertest.ClusterOf(t, "a", "b"))
	original := clustertest.ProcessOf("b").Incarnation
	for seq, incarnation := range []string{original, "copy", original, "copy"} {
		r.Receive(wire.Report{Node: "b", Incarnation: incarnation, Seq: uint64(seq + 1), Body: []byte("{}")})
	}
	clustertest.Diff(t, "the process that counts", original, r.Cluster().Report("b").Incarnation)
}

// A repetition resets the age of a report.
func TestRepetitionKeepsAReportCurrent(t *testing.T) {
	r := storeOf(clustertest.ClusterOf(t, "a", "b"))
	report := wire.Report{
		Node: "b", Incarnation: "r", Seq: 1, Body: []byte(`{"disk":{"write":70000000}}`),
	}
	r.Receive(report)
	old := r.reports["b"]
	old.at = old.at.Add(-time.Minute)
	r.reports["b"] = old
	clustertest.Diff(t, "current reports after a minute", 0, len(r.Cluster().Current()))
	r.Receive(report)
	clustertest.Diff(t, "writes", 70*time.Millisecond, r.Cluster().Current()["b"].Disk.Write)
}

// A host may reply to ARP on any interface, so all its MAC addresses identify it. Those of the interfaces that groups
// use come first, because the list is truncated.
func TestMembersAreRecognizedByMAC(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(on("web", "10.0.0.1/24", "eth1")))
	mac := func(last byte) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 0, last} }
	found := map[string]vip.Interface{
		"lo":   {Index: 1, Name: "lo", MAC: make(net.HardwareAddr, 6)},
		"eth0": {Index: 2, Name: "eth0", MAC: mac(2)}, "eth1": {Index: 90, Name: "eth1", MAC: mac(90)},
		"eth1.7": {Index: 91, Name: "eth1.7", MAC: mac(90)},
	}
	for i := byte(3); i < 80; i++ {
		name := fmt.Sprint("veth", i)
		found[name] = vip.Interface{Index: int(i), Name: name, MAC: mac(i)}
	}
	r, _ := reporterOf(view)
	r.opts.Host = fakeHost{links: found}
	r.report()
	clustertest.Diff(t, "number of addresses in a report", maxMACs, len(r.opts.Store.Cluster().MACs()))
	clustertest.Diff(t, "first MAC address", mac(90), r.opts.Store.Cluster().MACs()[0])
	for by, want := range map[byte]string{90: "a", 2: "a", 99: "02:00:00:00:00:63"} {
		clustertest.Diff(t, "host", want, r.opts.Store.Cluster().HostOf(mac(by)))
	}
}
