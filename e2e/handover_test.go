package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// The release, prepare and notify scripts run in order, and the address is on no host while they do. If prepare fails,
// the next node in line gets the group and the status says why.
func TestPrepareAndRelease(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	config := "script_dirs: [" + dir + "]\nscript_user: root\n"
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: config}))
	s.awaitHealthy()
	first := s.Nodes[0]
	second := s.Nodes[1]
	third := s.Nodes[2]
	log := filepath.Join(dir, "log")
	script(t, dir, "hook", `cd `+dir+`
[ ! -e "broken-$VIPD_NODE" ] || { echo "no database" >&2; exit 3; }
sleep 0.3
served=unserved
if ip -o address | grep -qF " $VIPD_ADDRESSES "; then served=served; fi
echo "$VIPD_NODE ${VIPD_HOOK:-$VIPD_STATE} $served" >>log`)
	expectLog := func(lines ...string) {
		s.Helper()
		s.Await("the scripts have run", func(context.Context) error {
			text, err := os.ReadFile(log)
			if err == nil && string(text) != strings.Join(lines, "\n")+"\n" {
				return fmt.Errorf("the log is:\n%s", text)
			}
			return err
		})
		s.Must(os.Remove(log))
	}

	g := harness.Group("web", web4.String()+"/24")
	g.Priorities = map[string]int{first.Name: 100, second.Name: 95, third.Name: 90}
	g.Prepare = &state.Hook{Path: dir + "/hook", Timeout: 20 * time.Second}
	g.Release = g.Prepare
	g.Notify = &state.Notify{Master: g.Prepare.Script(), Timeout: 20 * time.Second}
	s.apply(g)
	w := s.watch(web4)
	w.awaitHeld("web", first, web4)
	expectLog(first.Name+" prepare unserved", first.Name+" MASTER served")

	w.step("web is moved to %s", third)
	s.move("web", third)
	w.awaitHeld("web", third, web4)
	expectLog(first.Name+" release unserved", third.Name+" prepare unserved", third.Name+" MASTER served")

	w.step("%s is stopped, and prepare fails on %s", third, first)
	s.Must(os.WriteFile(filepath.Join(dir, "broken-"+first.Name), nil, 0o644))
	s.Must(third.Terminate(s.Wait()))
	w.awaitHeld("web", second, web4)
	expectLog(third.Name+" release unserved", second.Name+" prepare unserved", second.Name+" MASTER served")
	s.Await("the status names the failure", func(context.Context) error {
		if status := s.status(second); !harness.HasCondition(status, condition.PrepareFailed, "no database") {
			return fmt.Errorf("the conditions are %v", status.Conditions)
		}
		return nil
	})
}

// Clients that are waiting for data learn of a planned move at once, on another host and on the holder itself.
func TestPlannedMoveResetsConnections(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3}))
	s.awaitHealthy()
	first, second := s.Nodes[0], s.Nodes[1]
	for _, n := range []*harness.Node{first, second} {
		s.Must(n.Host.Do(func() error {
			listener, err := net.Listen("tcp", ":5432") // the kernel completes handshakes without Accept
			if err == nil {
				t.Cleanup(func() { listener.Close() })
			}
			return err
		}))
	}
	connect := func(from *lab.Host) (conn net.Conn) {
		s.Must(from.Do(func() (err error) {
			conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(web4, 5432).String(), 20*time.Second)
			return err
		}))
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	read := func(conn net.Conn, timeout time.Duration) error {
		s.Must(conn.SetReadDeadline(time.Now().Add(timeout)))
		_, err := conn.Read(make([]byte, 1))
		return err
	}

	g := harness.Group("web", web4.String()+"/32")
	g.Priorities = map[string]int{first.Name: 150}
	s.apply(g)
	w := s.watch(web4)
	w.awaitHeld("web", first, web4)
	remote := connect(s.Lab.Client)
	local := connect(first.Host)
	s.move("web", second)
	if err := read(remote, 10*time.Second); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the remote client got %v, want a reset", err)
	}
	if err := read(local, 10*time.Second); !errors.Is(err, syscall.ECONNABORTED) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client on the old holder got %v, want an aborted connection", err)
	}

	g.KeepConnections = true
	s.apply(g)
	w.awaitHeld("web", second, web4)
	remote = connect(s.Lab.Client)
	s.move("web", first)
	w.awaitHeld("web", first, web4)
	if err := read(remote, 100*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("with keep_connections the client got %v", err)
	}
}
