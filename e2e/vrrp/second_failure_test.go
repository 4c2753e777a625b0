package vrrp

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/api"
)

// When the external master is gone, the cluster takes over within the Master_Down_Interval, even if the group moves
// within the cluster in the meantime and its next holder dies.
func TestGroupMovesDuringMasterDownInterval(t *testing.T) {
	t.Parallel()
	f := flavours[0]
	s := formCluster(t, 3)
	listener := s.listen()
	peer := func() {
		s.peer.start(instance("  priority 200\n"+f.lines, f.address))
		s.peer.awaitLog("Entering MASTER STATE", 1)
		s.apply(group(f.section, f.address))
		s.awaitState("BACKUP")
		listener.reset()
		s.Await("keepalived advertises", func(context.Context) error { return listener.checkReceived(200) })
	}
	checkTakeover := func(last uint8, allowed time.Duration) {
		took := listener.takeover(last)
		t.Logf("the cluster advertised after %v; the protocol allows %v", took, allowed)
		if took > allowed+slack {
			t.Errorf("the cluster advertised after %v, want %v", took, allowed)
		}
	}

	t.Log("keepalived resigns, and the group moves")
	peer()
	s.Must(syscall.Kill(s.peer.parent.Pid, syscall.SIGTERM)) // keepalived exits a second later.
	s.Await("keepalived sends a priority-0 advert", func(context.Context) error { return listener.checkReceived(0) })
	s.move()
	checkTakeover(0, 156*time.Second/256)
	s.peer.stop()

	t.Log("keepalived is killed, the group moves, and its next holder is killed as well")
	peer()
	s.peer.kill(f.address)
	listener.awaitNoAdverts(1500 * time.Millisecond)
	s.move()
	listener.awaitNoAdverts(2500 * time.Millisecond)
	s.Must(s.holder().Kill())
	checkTakeover(200, f.masterDownInterval(100))
}

// move moves the group to another node.
func (s *scenario) move() {
	s.Helper()
	from := s.holder()
	to := s.Except(from)[0]
	// A daemon that has just started refuses the move until it has received the target's health report.
	s.Await(from.Name+" knows that "+to.Name+" is eligible", func(ctx context.Context) error {
		status, err := from.Status(ctx)
		isTarget := func(c api.Candidate) bool { return c.Node == to.Name && c.Eligible }
		if err == nil && (len(status.Groups) == 0 || !slices.ContainsFunc(status.Groups[0].Nodes, isTarget)) {
			return fmt.Errorf("the groups are %+v", status.Groups)
		}
		return err
	})
	_, err := api.Call(s.Wait(), from.Client, api.MoveRequest{Group: "web", Node: to.Name})
	s.Must(err)
}
