// Package routed tests groups that are announced by BGP, with BIRD, FRR and the shipped example configurations.
package routed

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

func TestMain(m *testing.M) { harness.Main(m) }

const frrPrograms = "/usr/lib/frr/"

var web = netip.MustParseAddr("10.99.0.1")

// fabric consists of three hosts in separate subnets, a client in a fourth, and two routers that connect them.
type fabric struct {
	*harness.Scenario
	routers []*lab.Host
	visitor *lab.Host
	daemons map[string][]*lab.Process // the routing processes, by host name
	scripts string                    // the script directory
}

// run runs a command on a host.
func (f *fabric) run(h *lab.Host, words string) string {
	f.Helper()
	fields := strings.Fields(words)
	out, err := h.Command(f.Context(), fields[0], fields[1:]...).CombinedOutput()
	if err != nil {
		f.Fatalf("%s on %s: %v\n%s", words, h, err, out)
	}
	return string(out)
}

// start starts a daemon on a host. It gets real-time priority, because BFD takes a starved daemon for a dead one.
func (f *fabric) start(h *lab.Host, name, path string, args ...string) *lab.Process {
	f.Helper()
	p, err := h.Start(lab.Spec{Name: name, Path: "chrt", Args: append([]string{"--rr", "1", path}, args...)})
	f.Must(err)
	f.daemons[h.Name] = append(f.daemons[h.Name], p)
	f.Cleanup(func() {
		if f.Failed() {
			f.Logf("%s on %s:\n%s", name, h, p.Log(2<<10))
		}
	})
	return p
}

func (f *fabric) bird(h *lab.Host, config string) {
	f.Helper()
	file := filepath.Join(h.Dir, "bird.conf")
	f.Must(os.WriteFile(file, []byte(config), 0o644))
	f.start(h, "bird", "bird", "-f", "-c", file, "-s", filepath.Join(h.Dir, "bird.ctl"))
}

func (f *fabric) frr(h *lab.Host, config string) {
	f.Helper()
	dir := filepath.Join(h.Dir, "frr")
	// FRR drops its privileges, so its own user needs access to the directory.
	f.Must(errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o777), os.Chmod(filepath.Dir(h.Dir), 0o711)))
	file := filepath.Join(dir, "frr.conf")
	none := filepath.Join(dir, "none.conf")
	f.Must(errors.Join(os.WriteFile(file, []byte(config), 0o644), os.WriteFile(none, nil, 0o644)))
	for _, name := range []string{"zebra", "bfdd", "bgpd"} {
		p := f.start(h, name, frrPrograms+name, "--log", "stdout", "-f", none, "-i", filepath.Join(dir, name+".pid"),
			"-z", filepath.Join(dir, "zserv"), "--vty_socket", dir, "-P", "0")
		// FRR has a fixed place for its log buffers, and leaves them there when it is killed.
		f.Cleanup(func() { os.RemoveAll(fmt.Sprintf("/var/tmp/frr/%s.%d", name, p.Pid)) })
		f.Await(name+" listens", func(context.Context) error {
			_, err := os.Stat(filepath.Join(dir, name+".vty"))
			return err
		})
	}
	f.run(h, "vtysh --vty_socket "+dir+" -f "+file)
}

// example returns a file from packaging/examples, adapted to the host in the given subnet.
func (f *fabric) example(name string, subnet int) string {
	f.Helper()
	text, err := os.ReadFile("../../packaging/examples/" + name)
	f.Must(err)
	return strings.ReplaceAll(string(text), "10.1.1.", fmt.Sprintf("10.1.%d.", subnet))
}

// newFabric builds a fabric. detection configures how the first router detects a dead host: by BFD or by the hold time.
func newFabric(t *testing.T, detection string) *fabric {
	lab.Require(t)
	need.Tools(t, "bird", frrPrograms+"bgpd")
	dir, err := os.MkdirTemp("/var/lib", "vipd-e2e-routed") // vipd refuses scripts below a world-writable directory.
	need.OK(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	need.OK(t, errors.Join(os.Chmod(dir, 0o755),
		exec.Command("install", "-m", "755", "../../packaging/examples/bgp-sessions", dir).Run()))
	f := &fabric{scripts: dir, daemons: map[string][]*lab.Process{},
		Scenario: &harness.Scenario{T: t, Timeout: 40 * time.Second,
			Cluster: harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\n"})}}
	for _, name := range []string{"router1", "router2", "visitor"} {
		h, err := f.Lab.AddHost(name)
		f.Must(err)
		if name == "visitor" {
			f.visitor = h
		} else {
			f.routers = append(f.routers, h)
		}
	}
	birds, frrs := "", ""
	for i := range f.Nodes {
		birds += fmt.Sprintf("protocol bgp host%d from host { neighbor 10.1.%d.11 as 65010; }\n", i+1, i+1)
		frrs += fmt.Sprintf(" neighbor 10.1.%d.11 peer-group hosts\n", i+1)
	}
	for i, r := range f.routers {
		f.run(r, "sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")
		for _, net := range []string{"10.1.1", "10.1.2", "10.1.3", "10.2.0"} {
			f.run(r, fmt.Sprintf("ip address add %s.%d/24 dev eth0", net, i+1))
		}
	}
	f.run(f.visitor, "ip address add 10.2.0.9/24 dev eth0")
	f.run(f.visitor, "ip route add 10.99.0.0/24 via 10.2.0.1")
	f.bird(f.routers[0], `router id 10.2.0.1;
protocol device { }
protocol kernel { ipv4 { import none; export all; }; }
protocol bfd { interface "*" { interval 50 ms; multiplier 3; }; }
template bgp host { local as 65000; `+detection+
		`; graceful restart off; connect delay time 1; error wait time 1, 2; ipv4 { import all; export none; }; }
`+birds)
	f.frr(f.routers[1], `bfd
 profile hosts
  receive-interval 50
  transmit-interval 50
 exit
exit
router bgp 65000
 bgp router-id 10.2.0.2
 no bgp ebgp-requires-policy
 neighbor hosts peer-group
 neighbor hosts remote-as 65010
 neighbor hosts bfd profile hosts
 neighbor hosts timers connect 1
`+frrs+"exit\n")
	for i, n := range f.Nodes {
		f.run(n.Host, fmt.Sprintf("ip address add 10.1.%d.11/24 dev eth0", i+1))
		f.run(n.Host, fmt.Sprintf("ip route add 10.2.0.0/24 via 10.1.%d.1", i+1))
		if i == 1 {
			f.frr(n.Host, f.example("frr.conf", i+1))
		} else {
			f.bird(n.Host, f.example("bird.conf", i+1))
		}
	}
	return f
}

// awaitRoutes waits until a node that is not other holds the VIP, and both routers route it to that node only.
func (f *fabric) awaitRoutes(other *harness.Node) (holder *harness.Node) {
	f.Helper()
	f.Await("both routers route the address to its holder", func(ctx context.Context) (err error) {
		if holder, err = f.Holder(ctx, "web"); err != nil || holder == other {
			return fmt.Errorf("holder = %v: %w", holder, err)
		}
		for _, r := range f.routers {
			via := fmt.Sprintf("via 10.1.%d.11 ", slices.Index(f.Nodes, holder)+1)
			if got := f.run(r, "ip route show "+web.String()); !strings.Contains(got, via) || strings.Count(got, "via") != 1 {
				return fmt.Errorf("the holder is %s, but %s has the route %q", holder, r, got)
			}
		}
		return nil
	})
	return holder
}

// move moves the group to a node as soon as that node's checks pass.
func (f *fabric) move(to *harness.Node) {
	f.Helper()
	f.Must(f.AwaitGroup(f.Wait(), "web", "can be held by "+to.Name, func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool {
			return c.Node == to.Name && c.Eligible && c.Adjusted == ""
		})
	}))
	leader, err := f.Leader(f.Wait())
	f.Must(err)
	_, err = api.Call(f.Wait(), leader.Client, api.MoveRequest{Group: "web", Node: to.Name})
	f.Must(err)
}

// measureDowntime runs do, waits for the VIP to reach another host, and returns the client's downtime.
func (f *fabric) measureDowntime(do func()) time.Duration {
	f.Helper()
	var pinger *platform.Pinger
	f.Must(f.visitor.Do(func() (err error) { pinger, err = platform.NewPinger(f.Context(), web, "", 0); return err }))
	defer pinger.Close()
	stop := make(chan struct{})
	longest := make(chan time.Duration)
	go func() {
		last, worst := time.Now(), time.Duration(0)
		for seq := 0; ; seq++ {
			if pinger.Ping(seq, 20*time.Millisecond) == nil {
				worst = max(worst, time.Since(last))
				last = time.Now()
				time.Sleep(5 * time.Millisecond)
			}
			select {
			case <-stop:
				longest <- max(worst, time.Since(last))
				return
			default:
			}
		}
	}()
	do()
	close(stop)
	return <-longest
}

// fault takes away a host's lease or its connectivity.
type fault struct {
	name     string
	do, undo func(*fabric, *harness.Node) error
}

// A VIP fails over between subnets. The routers withdraw the route of a host without a lease within the BFD detection
// time, even if only vipd hangs and the routing daemon is healthy.
func TestRoutedGroup(t *testing.T) {
	runFaults(t, daemonHangs)
}

var daemonHangs = fault{"vipd hangs",
	func(_ *fabric, n *harness.Node) error { return n.Stop() },
	func(_ *fabric, n *harness.Node) error { return n.Cont() }}

func TestLongRoutedGroup(t *testing.T) {
	runFaults(t,
		fault{"vipd is killed",
			func(_ *fabric, n *harness.Node) error { return n.Kill() },
			func(f *fabric, n *harness.Node) error { return n.Start(f.Wait()) }},
		fault{"every process hangs",
			func(f *fabric, n *harness.Node) error {
				return errors.Join(n.Stop(), f.eachRoutingProcess(n, (*lab.Process).Stop))
			},
			func(f *fabric, n *harness.Node) error {
				return errors.Join(n.Cont(), f.eachRoutingProcess(n, (*lab.Process).Cont))
			}},
		fault{"the cable is cut",
			func(_ *fabric, n *harness.Node) error { return n.Host.Cut() },
			func(_ *fabric, n *harness.Node) error { return n.Host.Repair() }},
	)
}

// eachRoutingProcess calls do for every process of a node's routing daemon.
func (f *fabric) eachRoutingProcess(n *harness.Node, do func(*lab.Process) error) (err error) {
	for _, p := range f.daemons[n.Name] {
		err = errors.Join(err, do(p))
	}
	return err
}

// A router without BFD withdraws the route after the hold time, because the fence also blocks BGP.
func TestLongRouterWithoutBFD(t *testing.T) {
	runFaultsWith(t, "hold time 3", 10*time.Second, daemonHangs)
}

func runFaults(t *testing.T, faults ...fault) { runFaultsWith(t, "bfd yes", 2*time.Second, faults...) }

func runFaultsWith(t *testing.T, detection string, limit time.Duration, faults ...fault) {
	t.Parallel()
	f := newFabric(t, detection)
	g := harness.Group("web", web.String()+"/32")
	g.Interface = "lo"
	g.Addresses[0].Interface = "lo"
	g.Routed = true
	g.Probe = false
	g.Preempt = false
	session := state.Check{Name: "session",
		Script:   &state.ScriptCheck{Path: filepath.Join(f.scripts, "bgp-sessions"), Args: []string{"2"}},
		Interval: 200 * time.Millisecond, Timeout: 5 * time.Second, Rise: 10, Fall: 1, InitFail: true}
	g.Checks = []state.CheckUse{{Name: session.Name, Weight: -20}}
	leader, err := f.Leader(f.Wait())
	f.Must(err)
	_, err = api.Call(f.Wait(), leader.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{session}})
	f.Must(err)
	f.Must(f.AwaitGroup(f.Wait(), "web", "has BGP sessions on all nodes", func(g api.GroupStatus) bool {
		return !slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return !c.Eligible || c.Adjusted != "" })
	}))
	holder := f.awaitRoutes(nil)
	for _, fault := range faults {
		for _, n := range f.Nodes[:2] { // one with BIRD, one with FRR
			if holder != n {
				took := f.measureDowntime(func() {
					f.move(n)
					f.awaitRoutes(holder)
				})
				t.Logf("moved from %s to %s: downtime %v", holder, n, took)
				if took > 2*time.Second { // The routing daemons need most of it.
					t.Errorf("downtime = %v", took)
				}
			}
			took := f.measureDowntime(func() {
				f.Must(fault.do(f, n))
				holder = f.awaitRoutes(n)
			})
			t.Logf("%s on %s: downtime %v", fault.name, n, took)
			if took > limit {
				t.Errorf("%s: downtime = %v", fault.name, took)
			}
			f.Must(fault.undo(f, n))
			f.Must(f.AwaitHealthy(f.Wait()))
		}
	}
	took := f.measureDowntime(func() {
		_, err := api.Call(f.Wait(), holder.Client, api.RestartHoldRequest{Duration: 20 * time.Second})
		f.Must(errors.Join(err, holder.Terminate(f.Wait()), holder.Restart(f.Wait())))
	})
	t.Logf("vipd is restarted under a hold: downtime %v", took)
	if now := f.awaitRoutes(nil); now != holder || took > time.Second {
		t.Errorf("restart under a hold: holder %s, then %s; downtime %v", holder, now, took)
	}
	f.Await("the cluster is healthy", func(ctx context.Context) error {
		s, err := holder.Status(ctx)
		if s.Health != api.OK {
			return fmt.Errorf("%w, %s %v", err, s.Summary, s.Conditions)
		}
		return err
	})
}
