package hold

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/cluster/state"
	"vipd/e2e/need"
)

// stage is a NotifyRunner, a directory that scripts may run from, and a FIFO that they write to.
type stage struct {
	*testing.T
	*NotifyRunner
	dir, pipe string

	changed chan struct{} // something was said
	fails   chan struct{} // something fails otherwise than before
	mu      sync.Mutex
	said    strings.Builder
}

func set(t *testing.T) *stage {
	t.Helper()
	need.Root(t)
	dir, err := os.MkdirTemp("/var/lib", "vipd-hooks") // others may write to /tmp
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	s := &stage{T: t, dir: dir, pipe: filepath.Join(dir, "pipe"), changed: make(chan struct{}, 1)}
	s.listen()
	programs := script.NewRunner(script.Policy{Dirs: []string{dir}})
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	go programs.Run(ctx)
	b := parttest.Base(state.New())
	b.Self.Node = "n1"
	s.NotifyRunner = newNotifyRunner(b, programs)
	s.fails = loop.Subscribe(&b.Reports.Outdated)
	t.Cleanup(func() { s.End(0) })
	return s
}

// listen takes in what scripts say.
func (s *stage) listen() {
	s.Helper()
	if err := unix.Mkfifo(s.pipe, 0o600); err != nil {
		s.T.Fatal(err)
	}
	pipe, err := os.OpenFile(s.pipe, os.O_RDWR, 0) // it is a writer, too, so that there is no end while no script runs
	if err != nil {
		s.T.Fatal(err)
	}
	s.Cleanup(func() { pipe.Close() })
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := pipe.Read(buffer)
			if err != nil {
				return
			}
			s.mu.Lock()
			s.said.Write(buffer[:n])
			s.mu.Unlock()
			s.change()
		}
	}()
}

func (s *stage) change() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// script writes a script whose output goes to the pipe.
func (s *stage) script(name, text string) *state.ScriptCheck {
	s.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\nexec >"+s.pipe+"\n"+text+"\n"), 0o755); err != nil {
		s.T.Fatal(err)
	}
	return &state.ScriptCheck{Path: path}
}

func (s *stage) await(what string, ok func() bool) {
	s.Helper()
	deadline := time.After(20 * time.Second)
	for !ok() {
		select {
		case <-s.changed:
		case <-s.fails:
		case <-deadline:
			s.Fatalf("waited in vain: %s; said:\n%s", what, s.text())
		}
	}
}

// gone waits for a process to end.
func (s *stage) gone(id string) {
	s.Helper()
	pid, err := strconv.Atoi(id)
	if err != nil {
		s.T.Fatal(err)
	}
	fd, err := unix.PidfdOpen(pid, 0)
	switch {
	case errors.Is(err, unix.ESRCH):
		return
	case err != nil:
		s.T.Fatal(err)
	}
	defer unix.Close(fd)
	if n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 20_000); n != 1 {
		s.Fatalf("process %d runs still: %v", pid, err)
	}
}

func (s *stage) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.said.String()
}

func (s *stage) says(want string) {
	s.Helper()
	s.await("the scripts say\n"+want, func() bool { return s.text() == want })
}

func TestScriptArgumentsAndEnvironment(t *testing.T) {
	s := set(t)
	n := state.Notify{Timeout: time.Minute, Master: s.script("up", `echo "up $# $1"`), Any: s.script("any", `echo "$*"; env | grep ^VIPD_ | sort`)}
	n.Master.Args = []string{"two words"}
	s.SetRole("web", n, transition{Role: roleMaster, Generation: 7, Reason: "n2 is dead", Priority: 120, Addresses: "10.0.0.1/24"})
	s.says(`up 1 two words
INSTANCE web MASTER 120
VIPD_ADDRESSES=10.0.0.1/24
VIPD_GROUP=web
VIPD_NODE=n1
VIPD_PREVIOUS=
VIPD_PRIORITY=120
VIPD_REASON=n2 is dead
VIPD_SERIAL=7
VIPD_SKIPPED=0
VIPD_STATE=MASTER
`)
}

// What comes while a script runs waits for its end; another group's does not.
func TestScriptsRunInOrder(t *testing.T) {
	s := set(t)
	gate := filepath.Join(s.dir, "gate")
	n := state.Notify{Timeout: time.Minute, Any: s.script("any", `echo "$2 $VIPD_STATE $VIPD_SERIAL $VIPD_PREVIOUS $VIPD_SKIPPED"
[ "$VIPD_SERIAL" != 1 ] || while [ ! -e `+gate+` ]; do sleep 0.01; done`)}
	s.SetRole("web", n, transition{Role: roleMaster, Generation: 1})
	s.says("web MASTER 1  0\n")
	for serial, role := range []notifyRole{2: roleBackup, 3: roleMaster, 4: roleBackup} {
		if role != "" {
			s.SetRole("web", n, transition{Role: role, Generation: uint64(serial)})
		}
	}
	s.SetRole("db", n, transition{Role: roleBackup, Generation: 5})
	s.says("web MASTER 1  0\ndb BACKUP 5  0\n")
	if err := os.WriteFile(gate, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	s.says("web MASTER 1  0\ndb BACKUP 5  0\nweb BACKUP 4 MASTER 2\n")
}

// A script that takes too long is ended with all that it started, and the next one runs.
func TestScriptTimeout(t *testing.T) {
	var s *stage
	var n state.Notify
	var processes []string
	for timeout := 300 * time.Millisecond; len(processes) < 2; timeout *= 2 { // until it was long enough for the script to begin
		s = set(t)
		n = state.Notify{Timeout: timeout, Master: s.script("up", `echo $$; trap '' TERM; sleep 1000 & echo $!; wait; wait; sleep 1000`), Backup: s.script("down", "echo down")}
		s.SetRole("web", n, transition{Role: roleMaster, Generation: 1})
		s.await("two processes, or an early end", func() bool { return strings.Count(s.text(), "\n") == 2 || s.Problems()["web"] != "" })
		processes = strings.Fields(s.text())
	}
	s.SetRole("web", n, transition{Role: roleBackup, Generation: 2})
	s.await("the next script", func() bool { return strings.HasSuffix(s.text(), "down\n") })
	for _, id := range processes {
		s.gone(id)
	}
}

func TestProblems(t *testing.T) {
	s := set(t)
	n := state.Notify{Timeout: time.Minute, Master: s.script("up", "echo no disk >&2; exit 4"), Backup: &state.ScriptCheck{Path: s.dir + "/none"}, Stop: s.script("stop", "")}
	fails := func(want string) {
		t.Helper()
		s.await("failing: "+want, func() bool { return s.Problems()["web"] == want })
	}
	s.SetRole("web", n, transition{Role: roleMaster, Generation: 1})
	fails(s.dir + "/up for MASTER: exit status 4: no disk")
	s.SetRole("web", n, transition{Role: roleBackup, Generation: 2})
	s.await("failing", func() bool { return strings.Contains(s.Problems()["web"], "/none for BACKUP: cannot run it: ") })
	s.SetRole("web", n, transition{Role: roleStop, Generation: 2})
	s.await("still failing, before the node is BACKUP again", func() bool { return strings.Contains(s.Problems()["web"], "/none for BACKUP: cannot run it: ") })
	s.script("none", "")
	s.change()
	fails("")
}

// End waits for the last scripts of each group, for a time.
func TestEndWaitsForScripts(t *testing.T) {
	s := set(t)
	n := state.Notify{Timeout: time.Minute, Any: s.script("any", `echo "$VIPD_STATE $VIPD_REASON"; sleep 0.2; echo done`)}
	s.SetRole("web", n, transition{Role: roleMaster, Generation: 1, Reason: "r"})
	s.await("a script that runs", func() bool { return s.text() != "" })
	s.StopExcept(nil, "its daemon stopped")
	s.End(20 * time.Second)
	s.says("MASTER r\ndone\nSTOP its daemon stopped\ndone\n")

	s = set(t)
	n.Any = s.script("any", `echo $$; sleep 1000`)
	s.SetRole("web", n, transition{Role: roleMaster, Generation: 1})
	s.await("a script that runs", func() bool { return s.text() != "" })
	s.End(50 * time.Millisecond)
	s.gone(strings.TrimSpace(s.text()))
}

// A group that is not this node's any more gets the last word by the scripts that it had; one without scripts none.
func TestRemovedGroups(t *testing.T) {
	s := set(t)
	n := state.Notify{Timeout: time.Minute, Any: s.script("any", `echo "$2 $VIPD_STATE"`)}
	s.SetRole("web", n, transition{Role: roleBackup, Generation: 1})
	s.says("web BACKUP\n")
	s.SetRole("db", n, transition{Role: roleBackup, Generation: 1})
	s.says("web BACKUP\ndb BACKUP\n")
	s.Remove("db")
	s.StopExcept(map[string]bool{}, "gone")
	s.says("web BACKUP\ndb BACKUP\nweb STOP\n")
	s.End(20 * time.Second)
	if s.NotifyRunner.mu.Lock(); len(s.groups) != 0 {
		t.Errorf("%d groups are kept", len(s.groups))
	}
	s.NotifyRunner.mu.Unlock()
}
