package check

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/script"
	"vipd/e2e/poll"
)

// await evaluates condition after each change until it is true.
func await(t *testing.T, changed <-chan struct{}, what string, condition func() bool) {
	t.Helper()
	deadline := time.After(20 * time.Second)
	for !condition() {
		select {
		case <-changed:
		case <-deadline:
			t.Fatal("timed out waiting until " + what)
		}
	}
}

func fileCheck(path string) state.Check {
	return state.Check{File: path, Interval: 20 * time.Millisecond, Timeout: time.Minute, Rise: 1, Fall: 1}
}

func TestMonitorFollowsTheSpecification(t *testing.T) {
	m := startMonitor(t, script.Policy{})
	changed := notifications(m)
	path := filepath.Join(t.TempDir(), "f")
	value := func(name string) int { return m.Status()[name].Value }
	m.set(t.Context(), map[string]job{"a": {check: fileCheck(path)}, "b": {check: fileCheck(path)}})
	await(t, changed, "both have run", func() bool {
		s := m.Status()
		return s["a"].State == OK && s["b"].State == OK
	})
	if err := os.WriteFile(path, []byte("7"), 0o600); err != nil {
		t.Fatal(err)
	}
	await(t, changed, "both see the number", func() bool { return value("a") == 7 && value("b") == 7 })
	since := m.Status()["a"].Since

	other := fileCheck(path)
	other.Weight = 9
	elsewhere := fileCheck(path + ".none")
	m.set(t.Context(), map[string]job{"a": {check: other}, "c": {check: elsewhere}})
	await(t, changed, "c has replaced b", func() bool {
		s := m.Status()
		return len(s) == 2 && s["c"].State == OK
	})
	if s := m.Status()["a"]; s.Value != 7 || !s.Since.Equal(since) {
		t.Errorf("changing the weight reset the status of a: %+v", s)
	}
	m.set(t.Context(), map[string]job{"a": {check: elsewhere}})
	await(t, changed, "a reads the other file", func() bool {
		return len(m.Status()) == 1 && value("a") == 0 && m.Status()["a"].State == OK
	})
}

// A script that times out is terminated along with its children, and killed if it ignores SIGTERM.
func TestMonitorEndsScripts(t *testing.T) {
	dir := scriptDir(t)
	m := startMonitor(t, script.Policy{Dirs: []string{dir}})
	changed := notifications(m)
	for name, text := range map[string]string{
		"polite":   "sleep 1001 & echo $! > " + dir + "/polite.pid; wait",
		"stubborn": "trap '' TERM; echo $$ > " + dir + "/stubborn.pid; while :; do sleep 0.1; done",
	} {
		c := state.Check{
			Script: &state.ScriptCheck{Path: writeScript(t, dir, name, text)}, Interval: time.Minute,
			Timeout: 300 * time.Millisecond, Rise: 1, Fall: 1,
		}
		pid := filepath.Join(dir, name+".pid")
		for started := false; !started; c.Timeout *= 2 { // until the timeout lets the script start
			m.set(t.Context(), map[string]job{name: {check: c}})
			await(t, changed, name+" fails", func() bool { return m.Status()[name].State == Failing })
			if text := m.Status()[name].Text; text != "timed out after "+c.Timeout.String() {
				t.Fatalf("%s: %q", name, text)
			}
			text, _ := os.ReadFile(pid)
			started = len(text) > 0
		}
		awaitExit(t, pid)
	}
}

// No run continues after the monitor has stopped.
func TestMonitorLeavesNothingBehind(t *testing.T) {
	dir := scriptDir(t)
	pid := filepath.Join(dir, "pid")
	t.Run("run", func(t *testing.T) {
		m := startMonitor(t, script.Policy{Dirs: []string{dir}})
		c := state.Check{
			Script:   &state.ScriptCheck{Path: writeScript(t, dir, "s", "echo $$ > "+pid+"; sleep 1002")},
			Interval: time.Minute, Timeout: time.Minute, Rise: 1, Fall: 1,
		}
		m.set(t.Context(), map[string]job{"s": {check: c}})
		readPid(t, pid)
	})
	awaitExit(t, pid)
}

func readPid(t *testing.T, file string) int {
	t.Helper()
	var pid int
	poll.Until(t, file+" contains a PID", func() bool {
		text, _ := os.ReadFile(file)
		n, _ := fmt.Sscan(string(text), &pid)
		return n == 1
	})
	return pid
}

func awaitExit(t *testing.T, file string) {
	t.Helper()
	pid := readPid(t, file)
	deadline := time.Now().Add(10 * time.Second)
	for unix.Kill(pid, 0) == nil {
		if proc, err := procfs.NewProc(pid); err != nil || isZombie(proc) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("process %d of %s is still running", pid, file)
		}
	}
}

// Each check runs once, on the nodes that may hold a group that names it.
func TestChecksRunOnlyOnCandidates(t *testing.T) {
	notOnB := clustertest.Uses("web", "10.0.0.1/24", state.CheckUse{Name: "nginx"})
	notOnB.Priorities = map[string]int{"b": 0}
	checks := []state.Check{
		clustertest.CheckNamed("nginx"), clustertest.CheckNamed("db"), clustertest.CheckNamed("unused"),
	}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Specification(checks,
		notOnB,
		clustertest.Uses("web2", "10.0.0.2/24", state.CheckUse{Name: "db"}),
		clustertest.Uses("web3", "10.0.0.3/24", state.CheckUse{Name: "db"}),
	))
	names := func(node string) (list map[string]bool) {
		list = map[string]bool{}
		for name := range (&Monitor{opts: Options{Node: node}}).jobs(view) {
			list[name] = true
		}
		return list
	}
	clustertest.Diff(t, "a", map[string]bool{"nginx": true, "db": true}, names("a"))
	clustertest.Diff(t, "b", map[string]bool{"db": true}, names("b"))
}

// A name that leads to a virtual IP makes every host test the holder, whether the connection succeeds or not.
func TestHostNameLeadsToAVirtualIP(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	view := state.New()
	view.Groups = map[string]*state.Group{"web": new(clustertest.Group("web", "127.0.0.1/8"))}
	m := hostMonitor(view, fakeHost{}, fakeLinks{})
	t.Cleanup(m.runs.Wait)
	changed := notifications(m)
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	c := state.Check{TCP: "localhost:" + port, Interval: 20 * time.Millisecond, Timeout: time.Minute, Rise: 1, Fall: 1}
	m.set(t.Context(), map[string]job{"site": {check: c}})
	for _, want := range []State{OK, Failing} {
		await(t, changed, "the check is "+string(want), func() bool { return m.Status()["site"].State == want })
		clustertest.Diff(t, "the address", "127.0.0.1", m.Status()["site"].Reaches.String())
		listener.Close()
	}
}
