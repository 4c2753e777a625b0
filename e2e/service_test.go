package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// daemonUser is a user ID that exists on no host, so it gives the daemon no privileges.
const daemonUser = 64321

// unitCapabilities returns the capabilities in the unit, in the format of setpriv(1).
func unitCapabilities(t *testing.T) string {
	t.Helper()
	unit, err := os.ReadFile("../packaging/vipd.service")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^AmbientCapabilities=(.*)$`).FindSubmatch(unit)
	if line == nil {
		t.Fatal("the unit grants no capabilities")
	}
	return strings.ToLower(strings.NewReplacer("CAP_", "+", " ", ",").Replace(string(line[1])))
}

// unprivileged returns a command that runs a daemon like the unit: as a user with only the unit's capabilities.
func unprivileged(t *testing.T, environment ...string) []string {
	caps := unitCapabilities(t)
	user := fmt.Sprint(daemonUser)
	return append(append([]string{"env"}, environment...),
		"setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--no-new-privs",
		"--bounding-set", "-all,"+caps, "--inh-caps", "-all,"+caps, "--ambient-caps", "-all,"+caps)
}

// chownHostDir makes the daemon's user the owner of a host's directory.
func chownHostDir(h *lab.Host) (string, error) {
	if err := os.Chmod(filepath.Dir(h.Dir), 0o711); err != nil {
		return "", err
	}
	return "", os.Chown(h.Dir, daemonUser, daemonUser)
}

// notifyListener receives the messages of sd_notify(3).
type notifyListener struct {
	mu       sync.Mutex
	messages []string
}

func listenForNotify(t *testing.T) (*notifyListener, string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "vipd-notify")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o711); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o666); err != nil {
		t.Fatal(err)
	}
	m := &notifyListener{}
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := conn.Read(buffer)
			if err != nil {
				return
			}
			m.mu.Lock()
			m.messages = append(m.messages, string(buffer[:n]))
			m.mu.Unlock()
		}
	}()
	return m, path
}

// awaitMessage waits for a message that contains all of some texts, and discards the earlier ones.
func (m *notifyListener) awaitMessage(s *scenario, texts ...string) {
	s.Helper()
	s.Await(fmt.Sprintf("the service manager receives %q", texts), func(context.Context) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		for i, message := range m.messages {
			all := true
			for _, text := range texts {
				all = all && strings.Contains(message, text)
			}
			if all {
				m.messages = m.messages[i+1:]
				return nil
			}
		}
		return fmt.Errorf("received %q", m.messages)
	})
}

// The capabilities in the unit suffice for all functions of a daemon: real-time scheduling, fenced addresses, a virtual
// MAC with the settings of its parent, checks of a gateway, and scripts as another user, which get none of these
// capabilities.
func TestUnprivileged(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	script(t, dir, "privileges", `[ "$(id -u)" != "$(stat -c %u /proc/$PPID)" ] && [ "$(id -u)" != 0 ] &&
grep -q '^CapEff:.0000000000000000$' /proc/self/status || { id; grep Cap /proc/self/status | tr '\n' ' '; exit 1; }`)
	script(t, dir, "hangs", "sleep 600")
	s := newScenario(t, harness.New(t, harness.Options{
		Nodes: 1, Wrapper: unprivileged(t), Prepare: chownHostDir, Config: "script_dirs: [" + dir + "]\n",
	}))
	n := s.Nodes[0]
	g := harness.Group("web", web4.String()+"/24")
	g.VRRP = &state.VRRP{RouterID: 51, Version: 2, AdvertInt: time.Second, VirtualMAC: true}
	g.Checks = []state.CheckUse{
		{Name: "privileges"}, {Name: "init"}, {Name: "hangs", Weight: -1}, {Name: "gateway"},
		{Name: "neighbour4"}, {Name: "neighbour6"},
	}
	gateway := s.Lab.Client
	hangs := fastCheck("hangs", state.Check{Script: &state.ScriptCheck{Path: dir + "/hangs"}})
	hangs.Timeout = 200 * time.Millisecond
	_, err := api.Call(s.Wait(), n.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{
		fastCheck("privileges", state.Check{Script: &state.ScriptCheck{Path: dir + "/privileges"}}),
		fastCheck("init", state.Check{Process: &state.ProcessCheck{Name: "vipd", Quorum: 1}}),
		fastCheck("gateway",
			state.Check{Ping: &state.PingCheck{Address: gateway.IPv4.Addr().String(), Count: 3, Answers: 2}}),
		fastCheck("neighbour4", state.Check{ARP: &state.ARPCheck{Address: gateway.IPv4.Addr().String(), Interface: "eth0"}}),
		fastCheck("neighbour6", state.Check{ARP: &state.ARPCheck{Address: gateway.IPv6.Addr().String(), Interface: "eth0"}}),
		hangs,
	}})
	s.Must(err)
	s.Must(s.AwaitGroup(s.Wait(), "web", "is in state MASTER", func(g api.GroupStatus) bool {
		return g.VRRP != nil && g.VRRP.State == "MASTER"
	}))
	s.Await("the address is on the virtual MAC", func(context.Context) error {
		if out := s.ip(n, "-o", "addr", "show", "vrrp.51"); !strings.Contains(out, web4.String()) {
			return fmt.Errorf("addresses: %s", out)
		}
		return nil
	})
	s.Await("the checks have the expected results", func(ctx context.Context) error {
		list, err := api.Call(ctx, n.Client, api.ChecksRequest{})
		if err != nil {
			return err
		}
		for _, c := range list.Checks {
			if len(c.Nodes) != 1 || (c.Nodes[0].State == "ok") != (c.Name != "hangs") || c.Nodes[0].State == "waiting" {
				return fmt.Errorf("results of %s = %+v", c.Name, c.Nodes)
			}
		}
		return nil
	})
	s.Await("scripts that hung are gone", func(context.Context) error { return checkProcessCount(dir+"/hangs", 2) })
	for _, message := range []string{"operation not permitted", "permission denied", "while the host is busy"} {
		if strings.Contains(n.Log(1<<20), message) {
			t.Errorf("the daemon logged %q", message)
		}
	}
	s.Must(n.Terminate(s.Wait()))
}

// checkProcessCount returns an error if more than limit processes have word in their command line.
func checkProcessCount(word string, limit int) error {
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		return err
	}
	n := 0
	for _, line := range lines {
		if text, err := os.ReadFile(line); err == nil && strings.Contains(string(text), word) {
			n++
		}
	}
	if n > limit {
		return fmt.Errorf("%d processes of %s", n, word)
	}
	return nil
}

// The daemon notifies systemd of its state. A reload applies some changes immediately and lists those that need a
// restart; an invalid file changes nothing.
func TestService(t *testing.T) {
	t.Parallel()
	m, socket := listenForNotify(t)
	s := newScenario(t, harness.New(t, harness.Options{
		Nodes: 1, Prepare: chownHostDir,
		Wrapper: unprivileged(t, "NOTIFY_SOCKET="+socket, "WATCHDOG_USEC=400000"),
	}))
	n := s.Nodes[0]
	m.awaitMessage(s, "READY=1", "STATUS=")
	m.awaitMessage(s, "STATUS=member of cluster")
	m.awaitMessage(s, "WATCHDOG=1")

	t.Log("reload changes, one of which needs a restart")
	original, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	s.Must(os.WriteFile(n.NodeFile,
		append(original, "log: {level: debug}\nscript_dirs: []\nrealtime: false\nlabels: {rack: b}\n"...), 0o644))
	s.Must(syscall.Kill(n.Process().Pid, syscall.SIGHUP))
	m.awaitMessage(s, "RELOADING=1", "MONOTONIC_USEC=")
	m.awaitMessage(s, "READY=1", "STATUS=member of cluster", "restart required: realtime")
	result, err := api.Call(s.Wait(), n.Client, api.ReloadRequest{})
	s.Must(err)
	if len(result.Changes) != 1 || result.Changes[0].Key != "realtime" || result.Changes[0].Live {
		t.Errorf("second reload = %+v, want only the pending restart", result.Changes)
	}
	s.Await("the log has debug messages and the applied keys", func(context.Context) error {
		if log := n.Log(1 << 20); !strings.Contains(log, "level=DEBUG") || !strings.Contains(log, "key=script_dirs") {
			return errors.New("one of them is missing")
		}
		return nil
	})
	s.Await("the cluster knows the label", func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if err == nil && (len(status.Nodes) != 1 || status.Nodes[0].Labels["rack"] != "b") {
			err = fmt.Errorf("nodes = %+v", status.Nodes)
		}
		return err
	})

	t.Log("reload an invalid file")
	s.Must(os.WriteFile(n.NodeFile, append(original, "fence: of\n"...), 0o644))
	s.Must(syscall.Kill(n.Process().Pid, syscall.SIGHUP))
	m.awaitMessage(s, "READY=1", "cannot reload the node file: "+n.NodeFile, "fence")
	_, err = api.Call(s.Wait(), n.Client, api.ReloadRequest{})
	if err == nil || !strings.Contains(err.Error(), "of is not a valid choice") {
		t.Errorf("reload = %v, want a validation error", err)
	}
	if status, err := n.Status(s.Wait()); err != nil || !status.Quorum {
		t.Errorf("status after an invalid file: %+v, %v", status, err)
	}
	m.awaitMessage(s, "WATCHDOG=1")

	t.Log("reload the original file")
	s.Must(os.WriteFile(n.NodeFile, original, 0o644))
	result, err = api.Call(s.Wait(), n.Client, api.ReloadRequest{})
	s.Must(err)
	for _, c := range result.Changes {
		if !c.Live {
			t.Errorf("%+v needs a restart, although it restores the running value", c)
		}
	}
	s.Must(n.Terminate(s.Wait()))
	m.awaitMessage(s, "STOPPING=1")
}
