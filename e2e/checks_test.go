package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// scriptDir creates a script directory. It contains the script "healthy", which fails if an interface bad0 exists.
func scriptDir(t *testing.T) string {
	t.Helper()
	lab.Require(t)
	dir, err := os.MkdirTemp("/var/lib", "vipd-e2e-scripts")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	script(t, dir, "healthy", "! grep -q bad0: /proc/net/dev || { echo bad0 is there; exit 7; }")
	return dir
}

func script(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
}

// fastCheck returns a check that runs ten times per second and takes effect at once.
func fastCheck(name string, c state.Check) state.Check {
	c.Name = name
	c.Interval = 100 * time.Millisecond
	c.Timeout = 5 * time.Second
	c.Rise = 1
	c.Fall = 1
	return c
}

// awaitCheck waits until another node reports that a check has the given state on n.
func (s *scenario) awaitCheck(check string, n *harness.Node, state string) (result api.CheckResult) {
	s.Helper()
	s.Await(fmt.Sprintf("%s is %s on %s", check, state, n), func(ctx context.Context) error {
		list, err := api.Call(ctx, s.Except(n)[0].Client, api.ChecksRequest{})
		if err != nil {
			return err
		}
		for _, c := range list.Checks {
			i := slices.IndexFunc(c.Nodes, func(r api.CheckResult) bool { return r.Node == n.Name })
			if c.Name == check && i >= 0 && c.Nodes[i].State == state {
				result = c.Nodes[i]
				return nil
			}
		}
		return fmt.Errorf("checks = %+v", list)
	})
	return result
}

// Groups with the same together key move as one, whether a check of one of them or an operator causes the move.
func TestTogether(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	first := s.Nodes[0]
	second := s.Nodes[1]
	third := s.Nodes[2]
	s.ip(first, "link", "add", "up0", "type", "bridge")
	for _, n := range s.Nodes[1:] {
		s.ip(n, "link", "add", "up0", "type", "bridge")
		s.ip(n, "link", "set", "up0", "up")
	}
	s.ip(first, "link", "set", "up0", "up")
	outside := harness.Group("outside", web4.String())
	inside := harness.Group("inside", web6.String())
	outside.Priorities = map[string]int{first.Name: 100, second.Name: 95, third.Name: 90}
	inside.Priorities = map[string]int{first.Name: 100, second.Name: 50, third.Name: 90}
	outside.Together = "front"
	inside.Together = "front"
	inside.Checks = []state.CheckUse{{Name: "uplink"}}
	_, err := api.Call(s.Wait(), first.Client, api.ApplyRequest{
		Groups: []state.Group{outside, inside}, Checks: []state.Check{fastCheck("uplink", state.Check{Interface: "up0"})},
	})
	s.Must(err)
	w := s.watch(web4, web6)
	awaitBoth := func(n *harness.Node) {
		s.Helper()
		w.awaitHeld("outside", n, web4)
		w.awaitHeld("inside", n, web6)
	}
	awaitBoth(first)
	at := time.Now()
	w.step("the uplink of %s is cut", first)
	s.ip(first, "link", "set", "up0", "down")
	awaitBoth(third) // second has the higher priority for only one of the groups.
	w.step("outside is moved to %s", second)
	s.move("outside", second)
	awaitBoth(second)
	w.checkDowntime(web4, at, plannedLimit)
	w.checkDowntime(web6, at, plannedLimit)
}

// If a check fails on the holder, its group moves in an orderly way, and returns later.
func TestChecks(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\n"}))
	s.awaitHealthy()
	first, second := s.Nodes[0], s.Nodes[1]
	for _, n := range s.Nodes {
		s.ip(n, "link", "add", "up0", "type", "bridge")
		s.ip(n, "link", "set", "up0", "up")
	}
	g := harness.Group("web", web4.String()+"/24", web6.String()+"/64")
	// The faults come while the addresses are new, when any successor may be the first to claim them. So there is only one.
	g.Nodes = []string{first.Name, second.Name}
	g.Priorities = map[string]int{first.Name: 100, second.Name: 95}
	g.Checks = []state.CheckUse{{Name: "uplink"}, {Name: "healthy", Weight: -20}}
	g.Damping = new(time.Duration) // No damping, so that the group moves back every time.
	checks := []state.Check{
		fastCheck("uplink", state.Check{Interface: "up0"}),
		fastCheck("healthy", state.Check{Script: &state.ScriptCheck{Path: dir + "/healthy"}}),
	}
	_, err := api.Call(s.Wait(), first.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: checks})
	s.Must(err)
	for name, fault := range map[string]struct {
		check, text, why string
		inject, undo     []string
	}{
		"script": {
			"healthy", "exit status 7: bad0 is there", "check healthy fails: -20",
			[]string{"link", "add", "bad0", "type", "bridge"}, []string{"link", "del", "bad0"},
		},
		"interface": {
			"uplink", "its interface up0 is down", "check uplink fails (its interface up0 is down)",
			[]string{"link", "set", "up0", "down"}, []string{"link", "set", "up0", "up"},
		},
	} {
		s.step(name, func(s *scenario) {
			w := s.watch(web4, web6)
			w.awaitHeld("web", first, web4, web6)
			s.awaitSuccessors("web", second)
			at := time.Now()
			w.step("%s fails on %s", fault.check, first)
			s.ip(first, fault.inject...)
			w.awaitHeld("web", second, web4, web6)
			s.Logf("%s: held by %s %v after the fault", name, second, time.Since(at).Round(time.Millisecond))
			result := s.awaitCheck(fault.check, first, "failing")
			if result.Text != fault.text {
				s.Errorf("output of %s = %q, want %q", fault.check, result.Text, fault.text)
			}
			s.Must(s.AwaitGroup(s.Wait(), "web", "reports the reason", func(g api.GroupStatus) bool {
				return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool {
					return c.Node == first.Name && (c.Adjusted == fault.why || c.Why == fault.why)
				}) && strings.Contains(g.Reason, fault.check)
			}))
			w.step("%s passes again on %s", fault.check, first)
			s.ip(first, fault.undo...)
			w.awaitHeld("web", first, web4, web6)
			s.awaitCheck(fault.check, first, "ok")
			w.checkDowntime(web4, at, plannedLimit)
			w.checkDowntime(web6, at, plannedLimit)
			w.settle()
		})
	}
	s.step("manual move", func(s *scenario) {
		w := s.watch(web4)
		s.move("web", second)
		w.awaitHeld("web", second, web4)
		w.step("the script fails on %s, where the operator pinned web", second)
		s.ip(second, "link", "add", "bad0", "type", "bridge")
		w.awaitHeld("web", first, web4)
		s.ip(second, "link", "del", "bad0")
		s.awaitCheck("healthy", second, "ok")
		s.move("web", second)
		w.awaitHeld("web", second, web4)
		w.step("the operator unpins web")
		_, err := api.Call(s.Wait(), second.Client, api.MoveRequest{Group: "web", Auto: true})
		s.Must(err)
		w.awaitHeld("web", first, web4)
		w.settle()
	})
	s.step("a check that flaps", func(s *scenario) {
		g.Damping = nil
		_, err := api.Call(s.Wait(), first.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: checks})
		s.Must(err)
		w := s.watch(web4)
		for range 5 {
			s.ip(first, "link", "set", "up0", "down")
			w.awaitHeld("web", second, web4)
			s.ip(first, "link", "set", "up0", "up")
			s.awaitCheck("uplink", first, "ok")
		}
		s.Must(s.AwaitGroup(s.Wait(), "web", "stays", func(g api.GroupStatus) bool {
			return g.Holder == second.Name && slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool {
				return c.Node == first.Name && c.Eligible && strings.Contains(c.Damped, "it lost web twice within a minute")
			})
		}))
		w.step("an operator moves web to %s despite the damping", first)
		s.move("web", first)
		w.awaitHeld("web", first, web4)
		w.settle()
	})
	s.step("a script that cannot run", func(s *scenario) {
		s.Must(os.Chmod(filepath.Join(dir, "healthy"), 0o777))
		for _, n := range []*harness.Node{first, second} {
			if result := s.awaitCheck("healthy", n, "failing"); !strings.Contains(result.Text, "cannot run it") {
				s.Errorf("output on %s = %q, want an error about running the script", n, result.Text)
			}
		}
		s.Must(os.Chmod(filepath.Join(dir, "healthy"), 0o755))
		s.awaitCheck("healthy", first, "ok")
	})
}

// A script that restarts one host after another goes on when `status --wait` returns, so the host must be able to take over by then.
func TestStatusWaitsForTheFirstResultOfACheck(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	script(t, dir, "slow", "sleep 1")
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\n"}))
	s.awaitHealthy()
	g := harness.Group("web", web4.String()+"/24")
	g.Checks = []state.CheckUse{{Name: "slow"}}
	checks := []state.Check{fastCheck("slow", state.Check{Script: &state.ScriptCheck{Path: dir + "/slow"}})}
	_, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: checks})
	s.Must(err)
	standby := s.Except(s.holder("web"))[0]
	s.Must(standby.Terminate(s.Wait()))
	s.Must(standby.Start(s.Wait()))
	s.vipctl(standby, "status", "--wait")
	s.vipctl(standby, "move", "web", standby.Name)
}

// The service of a new group may be started later, but a script that cannot run is a mistake.
func TestApplyRefusesACheckScriptThatCannotRun(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 1, Config: "script_dirs: [" + dir + "]\n"}))
	s.awaitHealthy()
	g := harness.Group("web", web4.String()+"/24")
	g.Checks = []state.CheckUse{{Name: "late"}}
	checks := []state.Check{fastCheck("late", state.Check{Script: &state.ScriptCheck{Path: dir + "/late"}})}
	request := api.ApplyRequest{Groups: []state.Group{g}, Checks: checks}
	if _, err := api.Call(s.Wait(), s.Nodes[0].Client, request); err == nil || !strings.Contains(err.Error(), "cannot run it") {
		t.Errorf("apply without the script: %v, want a refusal", err)
	}
	script(t, dir, "late", "exit 1")
	_, err := api.Call(s.Wait(), s.Nodes[0].Client, request)
	s.Must(err)
}
