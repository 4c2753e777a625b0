package hook

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/cluster/uptime"
)

// cloud is an Attacher for some groups, and a provider that routes them all to one node.
type cloud struct {
	*scene
	*Attacher
	routedTo    string
	attachFails bool
	apiDown     bool

	// A slow provider needs moveTime, and refuses a request meanwhile. Only with showsProgress can `check` see its move.
	moveTime      time.Duration
	showsProgress bool
	isMoving      bool
	movesTo       string // set if a move fails
	requests      int
}

// exitStatus is the error of a script that has exited by itself.
type exitStatus int

func (s exitStatus) Error() string { return "exit status " + strconv.Itoa(int(s)) }
func (s exitStatus) ExitCode() int { return int(s) }

// beginMove routes the groups to a node after moveTime. The caller holds the lock.
func (c *cloud) beginMove(to string) {
	c.isMoving = true
	time.AfterFunc(c.moveTime, func() { c.locked(func() { c.routedTo, c.isMoving = to, false }) })
}

func (c *cloud) run(verb string) error {
	if verb == "attach" {
		c.requests++
	}
	switch {
	case c.apiDown, verb == "attach" && c.attachFails:
		return errors.New("not authorized")
	case verb == "attach" && c.isMoving:
		return errors.New("locked")
	case verb == "attach" && c.moveTime > 0:
		c.beginMove(cmp.Or(c.movesTo, "a"))
		return exitStatus(script.ExitInProgress)
	case verb == "attach":
		c.routedTo = "a"
	case c.isMoving && c.showsProgress:
		return exitStatus(script.ExitInProgress)
	case c.routedTo != "a":
		return exitStatus(exitDetached)
	}
	return nil
}

// virtualClock follows the time of a synctest bubble.
type virtualClock struct{ platform.Clock }

func (virtualClock) Now() uptime.Instant { return uptime.Instant(time.Now().UnixNano()) }

// inCloud runs a test in virtual time. The groups are web0, web1 and so on, and are routed to node b at first.
func inCloud(t *testing.T, groups int, test func(*testing.T, *cloud)) {
	synctest.Test(t, func(t *testing.T) {
		var specs []state.Group
		for i := range groups {
			g := clustertest.Group("web"+strconv.Itoa(i), "10.0.0."+strconv.Itoa(i+1)+"/24")
			g.Attach = &state.Attach{Path: "/attach"}
			specs = append(specs, g)
		}
		c := &cloud{scene: newScene(t, specs...), routedTo: "b"}
		c.exec = func(_ context.Context, command script.Command) (output string, err error) {
			c.locked(func() { err = c.run(command.Args[0]) })
			return "", err
		}
		c.Attacher = NewAttacher(AttacherOptions{
			Node: "a", Log: clustertest.Quiet(), Clock: virtualClock{}, Replica: c.raft, Holder: c.scene, Scripts: c.scene,
			StatusChanged: new(loop.Topic),
		})
		clustertest.Runs(t, c.Run)
		synctest.Wait()
		test(t, c)
	})
}

func TestLateRequestOfThePreviousHolderIsCorrected(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		c.serve("web0")
		c.locked(func() {
			clustertest.Diff(t, "after the takeover", "a", c.routedTo)
			c.routedTo = "b"
		})
		time.Sleep(2 * minAttachInterval)
		c.locked(func() { clustertest.Diff(t, "after the late request", "a", c.routedTo) })
	})
}

func TestSlowMoveIsRequestedOnce(t *testing.T) {
	for _, showsProgress := range []bool{false, true} {
		inCloud(t, 1, func(t *testing.T, c *cloud) {
			c.moveTime, c.showsProgress = time.Minute, showsProgress
			c.serve("web0")
			for range 59 {
				clustertest.Diff(t, "moving", true, c.Status().Failures["web0"].IsMoving)
				clustertest.Diff(t, "refused", 0, len(c.Status().Refused))
				time.Sleep(time.Second)
			}
			time.Sleep(maxMovingInterval + 2*time.Second)
			clustertest.Diff(t, "failures", 0, len(c.Status().Failures))
			c.locked(func() { clustertest.Diff(t, "requests", 1, c.requests) })
		})
	}
}

func TestMoveOfThePreviousHolderEndsFirst(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		c.moveTime, c.showsProgress = 2*time.Minute, true // Both moves together take longer than the timeout.
		c.locked(func() { c.beginMove("b") })
		c.serve("web0")
		time.Sleep(4 * time.Minute)
		clustertest.Diff(t, "refused", 0, len(c.Status().Refused))
		time.Sleep(2 * maxMovingInterval)
		clustertest.Diff(t, "problems", 0, len(c.Status().Failures)+len(c.Status().Refused))
		c.locked(func() { clustertest.Diff(t, "requests", 1, c.requests) })
	})
}

func TestFailedMovesAreCounted(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		c.moveTime, c.showsProgress, c.movesTo = 10*time.Second, true, "b"
		c.serve("web0")
		time.Sleep(15 * time.Second)
		clustertest.Diff(t, "moving", false, c.Status().Failures["web0"].IsMoving)
		for len(c.Status().Refused) == 0 {
			time.Sleep(time.Second)
		}
		c.locked(func() { clustertest.Diff(t, "requests", attachAttempts, c.requests) })

		c.serve()
		c.serve("web0") // A drill may test the node again at once.
		clustertest.Diff(t, "refused during the next attempt", 0, len(c.Status().Refused))
	})
}

func TestMoveThatNeverEndsIsGivenUp(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		c.moveTime = time.Hour
		c.serve("web0")
		time.Sleep(state.DefaultAttachTimeout + maxMovingInterval)
		why := "its attach script failed: the move has not finished within 3m0s (/attach check: exit status 1)"
		clustertest.Diff(t, "refused", why, c.Status().Refused["web0"])
		c.locked(func() { clustertest.Diff(t, "requests", 1, c.requests) })
		time.Sleep(time.Hour)
		clustertest.Diff(t, "problems after its end", 0, len(c.Status().Failures)+len(c.Status().Refused))
	})
}

func TestReleaseKillsTheAttachScript(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		var running context.Context
		c.exec = func(ctx context.Context, command script.Command) (string, error) {
			if running != nil {
				t.Errorf("%s runs after the release", command.Args[0])
			}
			running = ctx
			return hang(ctx, command)
		}
		c.serve("web0")
		c.serve()
		clustertest.Diff(t, "killed", true, running.Err() != nil)
	})
}

func TestNodeThatCannotAttachGivesTheGroupUp(t *testing.T) {
	for _, apiDown := range []bool{false, true} {
		inCloud(t, 1, func(t *testing.T, c *cloud) {
			c.attachFails = true
			c.apiDown = apiDown
			c.serve("web0")
			time.Sleep(2 * time.Second)
			failure := c.Status().Failures["web0"]
			clustertest.Diff(t, "reason", "/attach attach: not authorized", failure.Why)
			clustertest.Diff(t, "unsure", apiDown, failure.Unsure)
			clustertest.Diff(t, "refused after 2 s", 0, len(c.Status().Refused))
			time.Sleep(6 * time.Second)
			why := map[string]string{"web0": "its attach script failed: /attach attach: not authorized"}
			clustertest.Diff(t, "refused after 8 s", why, c.Status().Refused)

			c.serve()
			time.Sleep(state.DefaultDamping - time.Second)
			clustertest.Diff(t, "refused after the move", why, c.Status().Refused)
			time.Sleep(time.Second)
			clustertest.Diff(t, "problems after the damping time", 0, len(c.Status().Failures)+len(c.Status().Refused))

			c.serve("web0")
			time.Sleep(2 * state.DefaultDamping)
			clustertest.Diff(t, "refused while it keeps failing", why, c.Status().Refused)
			c.serve()

			c.attachFails = false
			c.apiDown = false
			c.serve("web0")
			time.Sleep(2 * time.Second)
			clustertest.Diff(t, "refused after a success", 0, len(c.Status().Refused))
		})
	}
}

func TestAPIOutageDoesNotMoveAnAttachedGroup(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		c.serve("web0")
		time.Sleep(time.Minute)
		c.locked(func() { c.apiDown = true })
		time.Sleep(time.Hour)
		clustertest.Diff(t, "unsure", true, c.Status().Failures["web0"].Unsure)
		clustertest.Diff(t, "refused", 0, len(c.Status().Refused))
	})
}

// A provider that refuses one request refuses all, and a group that is missing from the status would look healthy.
func TestAllFailingGroupsAreReported(t *testing.T) {
	inCloud(t, 12, func(t *testing.T, c *cloud) {
		c.attachFails = true
		var names []string
		for name := range c.raft.View().Groups {
			names = append(names, name)
		}
		c.serve(names...)
		time.Sleep(2 * time.Second)
		clustertest.Diff(t, "failures", 12, len(c.Status().Failures))
	})
}
