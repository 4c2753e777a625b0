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
	"vipd/cluster/machine"
	"vipd/cluster/state"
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
	daemons map[string][]*lab.Process // by host: its routing daemon
	scripts string                    // a directory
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

// start starts a daemon on a host.
func (f *fabric) start(h *lab.Host, name, path string, args ...string) {
	f.Helper()
	p, err := h.Start(lab.Spec{Name: name, Path: path, Args: args})
	f.Must(err)
	f.daemons[h.Name] = append(f.daemons[h.Name], p)
	f.Cleanup(func() {
		if f.Failed() {
			f.Logf("%s on %s:\n%s", name, h, p.Log(2<<10))
		}
	})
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
	f.Must(errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o777), os.Chmod(filepath.Dir(h.Dir), 0o711))) // it runs as a user of its own
	file, none := filepath.Join(dir, "frr.conf"), filepath.Join(dir, "none.conf")
	f.Must(errors.Join(os.WriteFile(file, []byte(config), 0o644), os.WriteFile(none, nil, 0o644)))
	for _, name := range []string{"zebra", "bfdd", "bgpd"} {
		f.start(h, name, frrPrograms+name, "--log", "stdout", "-f", none, "-i", filepath.Join(dir, name+".pid"),
			"-z", filepath.Join(dir, "zserv"), "--vty_socket", dir, "-P", "0")
		f.Await(name+" serves", func(context.Context) error { _, err := os.Stat(filepath.Join(dir, name+".vty")); return err })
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

// weave builds a fabric. notices configures how the first router detects a dead host: by BFD or by the hold time.
func weave(t *testing.T, notices string) *fabric {
	lab.Require(t)
	need.Tools(t, "bird", frrPrograms+"bgpd")
	dir, err := os.MkdirTemp("/var/lib", "vipd-e2e-routed") // scripts do not run from where others may write
	need.OK(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	need.OK(t, errors.Join(os.Chmod(dir, 0o755), exec.Command("install", "-m", "755", "../../packaging/examples/bgp-sessions", dir).Run()))
	f := &fabric{scripts: dir, daemons: map[string][]*lab.Process{}, Scenario: &harness.Scenario{T: t, Timeout: 40 * time.Second,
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
template bgp host { local as 65000; `+notices+`; graceful restart off; connect delay time 1; error wait time 1, 2; ipv4 { import all; export none; }; }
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

// settled waits until a node that is not other holds the VIP, and both routers route it to that node only.
func (f *fabric) settled(other *harness.Node) (holder *harness.Node) {
	f.Helper()
	f.Await("both routers send the address to its holder", func(ctx context.Context) (err error) {
		if holder, err = f.Holder(ctx, "web"); err != nil || holder == other {
			return fmt.Errorf("%v has it: %w", holder, err)
		}
		for _, r := range f.routers {
			if got := f.run(r, "ip route show "+web.String()); !strings.Contains(got, fmt.Sprintf("via 10.1.%d.11 ", slices.Index(f.Nodes, holder)+1)) || strings.Count(got, "via") != 1 {
				return fmt.Errorf("%s has it, and %s has %q", holder, r, got)
			}
		}
		return nil
	})
	return holder
}

// move moves the group to a node as soon as that node's checks pass.
func (f *fabric) move(to *harness.Node) {
	f.Helper()
	f.Must(f.AwaitGroup(f.Wait(), "web", "can as well be held by "+to.Name, func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return c.Node == to.Name && c.Eligible && c.Adjusted == "" })
	}))
	leader, err := f.Leader(f.Wait())
	f.Must(err)
	_, err = api.Call(f.Wait(), leader.Client, api.MoveRequest{Group: "web", Node: to.Name})
	f.Must(err)
}

// silence runs do, waits for the VIP to reach another host, and returns the client's downtime.
func (f *fabric) silence(do func()) time.Duration {
	f.Helper()
	var asks *machine.Echoes
	f.Must(f.visitor.Do(func() (err error) { asks, err = machine.NewEchoes(f.Context(), web, "", 0); return err }))
	defer asks.Close()
	stop, longest := make(chan struct{}), make(chan time.Duration)
	go func() {
		last, most := time.Now(), time.Duration(0)
		for seq := 0; ; seq++ {
			if asks.Ask(seq, 20*time.Millisecond) == nil {
				most, last = max(most, time.Since(last)), time.Now()
				time.Sleep(5 * time.Millisecond)
			}
			select {
			case <-stop:
				longest <- max(most, time.Since(last))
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
	play(t, hangs)
}

var hangs = fault{"vipd hangs",
	func(_ *fabric, n *harness.Node) error { return n.Stop() },
	func(_ *fabric, n *harness.Node) error { return n.Cont() }}

func TestLongRoutedGroup(t *testing.T) {
	play(t,
		fault{"vipd is killed",
			func(_ *fabric, n *harness.Node) error { return n.Kill() },
			func(f *fabric, n *harness.Node) error { return n.Start(f.Wait()) }},
		fault{"every process hangs",
			func(f *fabric, n *harness.Node) error { return errors.Join(n.Stop(), f.each(n, (*lab.Process).Stop)) },
			func(f *fabric, n *harness.Node) error { return errors.Join(n.Cont(), f.each(n, (*lab.Process).Cont)) }},
		fault{"the cable is cut",
			func(_ *fabric, n *harness.Node) error { return n.Host.Cut() },
			func(_ *fabric, n *harness.Node) error { return n.Host.Repair() }},
	)
}

// each calls do for every process of a node's routing daemon.
func (f *fabric) each(n *harness.Node, do func(*lab.Process) error) (err error) {
	for _, p := range f.daemons[n.Name] {
		err = errors.Join(err, do(p))
	}
	return err
}

// A router without BFD withdraws the route after the hold time, because the fence also blocks BGP.
func TestLongRouterWithoutBFD(t *testing.T) {
	playOn(t, "hold time 3", 10*time.Second, hangs)
}

func play(t *testing.T, faults ...fault) { playOn(t, "bfd yes", 2*time.Second, faults...) }

func playOn(t *testing.T, notices string, limit time.Duration, faults ...fault) {
	t.Parallel()
	f := weave(t, notices)
	g := harness.Group("web", web.String()+"/32")
	g.Interface, g.Addresses[0].Interface, g.Routed, g.Probe, g.Preempt = "lo", "lo", true, false, false
	session := state.Check{Name: "session", Script: &state.ScriptCheck{Path: filepath.Join(f.scripts, "bgp-sessions"), Args: []string{"2"}},
		Interval: 200 * time.Millisecond, Timeout: 5 * time.Second, Rise: 10, Fall: 1, InitFail: true}
	g.Checks = []state.CheckUse{{Name: session.Name, Weight: -20}}
	leader, err := f.Leader(f.Wait())
	f.Must(err)
	_, err = api.Call(f.Wait(), leader.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{session}})
	f.Must(err)
	f.Must(f.AwaitGroup(f.Wait(), "web", "has only nodes with their sessions", func(g api.GroupStatus) bool {
		return !slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return !c.Eligible || c.Adjusted != "" })
	}))
	holder := f.settled(nil)
	for _, fault := range faults {
		for _, n := range f.Nodes[:2] { // one with BIRD, one with FRR
			if holder != n {
				took := f.silence(func() {
					f.move(n)
					f.settled(holder)
				})
				t.Logf("moved from %s to %s: %v without an answer", holder, n, took)
				if took > 2*time.Second {
					t.Errorf("the visitor got no answer for %v", took)
				}
			}
			took := f.silence(func() {
				f.Must(fault.do(f, n))
				holder = f.settled(n)
			})
			t.Logf("%s on %s: %v without an answer", fault.name, n, took)
			if took > limit {
				t.Errorf("%s: the visitor got no answer for %v", fault.name, took)
			}
			f.Must(fault.undo(f, n))
			f.Must(f.AwaitHealthy(f.Wait()))
		}
	}
	took := f.silence(func() {
		_, err := api.Call(f.Wait(), holder.Client, api.RestartHoldRequest{Duration: 20 * time.Second})
		f.Must(errors.Join(err, holder.Terminate(f.Wait()), holder.Restart(f.Wait())))
	})
	t.Logf("vipd is restarted under a hold: %v without an answer", took)
	if now := f.settled(nil); now != holder || took > time.Second {
		t.Errorf("a restart under a hold took the group from %s to %s, and the answers for %v", holder, now, took)
	}
	f.Await("nothing is wrong", func(ctx context.Context) error {
		s, err := holder.Status(ctx)
		if s.Health != api.OK {
			return fmt.Errorf("%w, %s %v", err, s.Summary, s.Conditions)
		}
		return err
	})
}
