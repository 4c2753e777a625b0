package vrrp

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/api"
)

// When the external master is gone, the cluster takes over within the Master_Down_Interval, even if the group moves
// within the cluster in the meantime and its next holder dies.
func TestMovesWhileItWaits(t *testing.T) {
	t.Parallel()
	f := flavours[0]
	s := form(t, 3)
	ear := s.listen()
	peer := func() {
		s.peer.start(instance("  priority 200\n"+f.lines, f.address))
		s.peer.said("Entering MASTER STATE", 1)
		s.apply(group(f.section, f.address))
		s.becomes("BACKUP")
		ear.forget()
		s.Await("keepalived advertises", func(context.Context) error { return ear.hears(200) })
	}
	takesOver := func(last uint8, allowed time.Duration) {
		took := ear.takeover(last)
		t.Logf("the cluster advertised after %v; the protocol allows %v", took, allowed)
		if took > allowed+loaded {
			t.Errorf("the cluster advertised after %v, want %v", took, allowed)
		}
	}

	t.Log("keepalived says that it stops, and the group moves")
	peer()
	s.Must(syscall.Kill(s.peer.parent.Pid, syscall.SIGTERM)) // it ends a second later
	s.Await("keepalived says so", func(context.Context) error { return ear.hears(0) })
	s.move()
	takesOver(0, 156*time.Second/256)
	s.peer.stop()

	t.Log("keepalived is killed, the group moves, and its next holder is killed as well")
	peer()
	s.peer.kill(f.address)
	ear.silent(1500 * time.Millisecond)
	s.move()
	ear.silent(2500 * time.Millisecond)
	s.Must(s.holder().Kill())
	takesOver(200, f.down(100))
}

// move moves the group to another node.
func (s *scenario) move() {
	s.Helper()
	from := s.holder()
	_, err := api.Call(s.Wait(), from.Client, api.MoveRequest{Group: "web", Node: s.Except(from)[0].Name})
	s.Must(err)
}

// silent waits until no advert has arrived for d.
func (e *ear) silent(d time.Duration) {
	e.Helper()
	e.Await("nobody advertises", func(context.Context) error {
		if len(e.since(time.Now().Add(-d))) > 0 {
			return errors.New("somebody did")
		}
		return nil
	})
}
