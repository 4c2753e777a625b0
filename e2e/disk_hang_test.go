package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// hangLimit bounds the downtime if a holder fails while the leader's disk hangs: one second until the next test write,
// one until that write counts as hung, and a failover.
const hangLimit = 2*time.Second + failoverLimit

// A disk hangs, for example because its controller or network has failed. The node continues to hold its addresses,
// since that needs no disk. If it is the leader, it steps down, so that addresses can still move.
func TestDiskHangs(t *testing.T) {
	t.Parallel()
	s, disks := formOnDisks(t, 4, func(h *lab.Host) string { return blockDisk(t, h) })
	s.apply(web)
	learner := s.nodeWithRole("learner")
	s.step("leader, followed by a move and a failover", func(s *scenario) {
		n := s.leader()
		s.move("web", learner)
		w := s.watch(web4, web6)
		w.awaitHeld("web", learner, web4, web6)
		at := time.Now()
		w.step("the disk of the leader %s hangs", n)
		thaw := hang(s, disks.at(n))
		to := s.Except(n, learner)[0]
		w.step("web is moved to %s", to)
		s.Await("the move is done", func(context.Context) error {
			_, err := api.Call(s.Wait(), to.Client, api.MoveRequest{Group: "web", Node: to.Name})
			return err
		})
		w.awaitHeld("web", to, web4, web6)
		t.Logf("the move took %v", time.Since(at).Round(time.Millisecond))
		w.checkDowntime(web4, at, plannedLimit)
		s.Await(n.Name+" steps down and reports the disk", func(ctx context.Context) error {
			status, err := n.Status(ctx)
			if err == nil && (status.Leader == n.Name || !status.Conditions.Has(condition.DiskHung, n.Name)) {
				err = fmt.Errorf("leader = %q, conditions = %q", status.Leader, status.Conditions)
			}
			return err
		})
		if !strings.Contains(n.Log(64<<10), "the disk hangs") {
			s.Errorf("%s did not log why it stepped down", n)
		}
		w.step("web is moved back to %s, which is then killed", learner)
		s.move("web", learner)
		w.awaitHeld("web", learner, web4, web6)
		at = time.Now()
		s.Must(learner.Kill())
		w.awaitTakeover("web", learner, web4, web6)
		w.checkDowntime(web4, at, failoverLimit)
		w.step("the disk of %s recovers", n)
		thaw()
		s.Must(learner.Restart(s.Wait()))
		s.awaitHealthy()
	})
	s.step("leader, during a failover", func(s *scenario) {
		n := s.leader()
		s.move("web", learner)
		w := s.watch(web4, web6)
		w.awaitHeld("web", learner, web4, web6)
		at := time.Now()
		w.step("the disk of the leader %s hangs, and %s is killed", n, learner)
		thaw := hang(s, disks.at(n))
		s.Must(learner.Kill())
		w.awaitTakeover("web", learner, web4, web6)
		w.checkDowntime(web4, at, hangLimit)
		w.step("the disk recovers")
		thaw()
		s.Must(learner.Restart(s.Wait()))
		s.awaitHealthy()
	})
	s.step("leader that holds the group and is drained", func(s *scenario) {
		n := s.leader()
		s.move("web", n)
		w := s.watch(web4, web6)
		w.awaitHeld("web", n, web4, web6)
		at := time.Now()
		w.step("the disk of %s, the leader and holder, hangs", n)
		thaw := hang(s, disks.at(n))
		w.step("the node is drained")
		// A command that was sent to the leader fails when the leader steps down.
		s.Await("the drain is done", func(context.Context) error {
			return api.Do(s.Wait(), s.Except(n)[0].Client, api.DrainRequest{Node: n.Name, On: true})
		})
		w.awaitTakeover("web", n, web4, web6)
		w.checkDowntime(web4, at, plannedLimit)
		if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
			s.Errorf("%s has addresses after it was drained", n)
		}
		w.step("the disk recovers")
		thaw()
		s.drain(n, false)
		s.awaitHealthy()
	})
	s.step("holder", func(s *scenario) {
		n := s.Except(s.leader(), learner)[0]
		s.move("web", n)
		w := s.watch(web4, web6)
		w.awaitHeld("web", n, web4, web6)
		at := time.Now()
		w.step("the disk of the holder %s hangs", n)
		thaw := hang(s, disks.at(n))
		w.observe(3 * time.Second)
		w.awaitHeld("web", n, web4, web6)
		w.checkUninterrupted(web4, at)
		w.step("web is moved away")
		s.move("web", learner)
		w.awaitHeld("web", learner, web4, web6)
		w.checkDowntime(web4, at, plannedLimit)
		w.step("the disk recovers")
		thaw()
		s.awaitHealthy()
	})
}

// A frozen file system blocks in the write, before any sync. An idle node has only its test writes to notice that.
func TestIdleNodeNoticesAFrozenDisk(t *testing.T) {
	t.Parallel()
	s, disks := formOnDisks(t, 1, func(h *lab.Host) string { return blockDisk(t, h) })
	n := s.Nodes[0]
	s.Await("the history has the election, after which the log is idle", func(context.Context) error {
		if events := s.vipctl(n, "events"); !strings.Contains(events, "elected") {
			return errors.New(events)
		}
		return nil
	})
	hang(s, disks.at(n))
	s.awaitCondition(n, condition.DiskHung, n.Name)
}

// nodeWithRole returns the only node with a role.
func (s *scenario) nodeWithRole(role string) *harness.Node {
	s.Helper()
	var found []*harness.Node
	for name, r := range s.roles(s.leader()) {
		if r == role {
			found = append(found, s.Node(name))
		}
	}
	if len(found) != 1 {
		s.Fatalf("%d nodes are %s, want 1", len(found), role)
	}
	return found[0]
}

// From include/uapi/linux/fs.h.
const (
	fiFreeze = 0xc0045877
	fiThaw   = 0xc0045878
)

// hang freezes a file system until thaw is called or the scenario ends. Not even SIGKILL interrupts a blocked write.
func hang(s *scenario, dir string) (thaw func()) {
	s.Helper()
	f, err := os.Open(dir)
	s.Must(err)
	s.Must(unix.IoctlSetInt(int(f.Fd()), fiFreeze, 0))
	frozen := true
	thaw = func() {
		if !frozen {
			return
		}
		frozen = false
		if err := errors.Join(unix.IoctlSetInt(int(f.Fd()), fiThaw, 0), f.Close()); err != nil {
			s.Errorf("thaw %s: %v", dir, err)
		}
	}
	s.Cleanup(thaw)
	return thaw
}
