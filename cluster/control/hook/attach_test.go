package hook

import (
	"context"
	"errors"
	"os/exec"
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
}

// virtualClock follows the time of a synctest bubble.
type virtualClock struct{ platform.Clock }

func (virtualClock) Now() uptime.Instant { return uptime.Instant(time.Now().UnixNano()) }

// inCloud runs a test in virtual time. The groups are web0, web1 and so on, and are routed to node b at first.
func inCloud(t *testing.T, groups int, test func(*testing.T, *cloud)) {
	detached := exec.CommandContext(t.Context(), "false").Run() // exit status 1
	synctest.Test(t, func(t *testing.T) {
		var specs []state.Group
		for i := range groups {
			g := clustertest.Group("web"+strconv.Itoa(i), "10.0.0."+strconv.Itoa(i+1)+"/24")
			g.Attach = &state.ScriptCheck{Path: "/attach"}
			specs = append(specs, g)
		}
		c := &cloud{scene: newScene(t, specs...), routedTo: "b"}
		c.exec = func(_ context.Context, command script.Command) (output string, err error) {
			c.locked(func() {
				switch verb := command.Args[0]; {
				case c.apiDown, verb == "attach" && c.attachFails:
					err = errors.New("not authorized")
				case verb == "attach":
					c.routedTo = "a"
				case c.routedTo != "a":
					err = detached
				}
			})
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

func TestReleaseKillsTheAttachScript(t *testing.T) {
	inCloud(t, 1, func(t *testing.T, c *cloud) {
		var running context.Context
		c.exec = func(ctx context.Context, command script.Command) (string, error) {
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
