package hook

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/script"
)

// notifyScene is a notifyRunner whose scripts each take one second.
type notifyScene struct {
	*scene
	*notifyRunner
	t       *testing.T
	started []string // the command lines of the scripts
}

func newNotifyScene(t *testing.T) *notifyScene {
	s := &notifyScene{scene: newScene(t), t: t}
	s.exec = func(ctx context.Context, c script.Command) (string, error) {
		s.locked(func() { s.started = append(s.started, strings.Join(append([]string{c.Path}, c.Args...), " ")) })
		loop.Sleep(ctx, time.Second)
		return "", ctx.Err()
	}
	s.notifyRunner = newNotifyRunner(NotifierOptions{
		Node:          "a",
		Log:           clustertest.Quiet(),
		Scripts:       s.scene,
		Registry:      prometheus.NewRegistry(),
		StatusChanged: new(loop.Topic),
	})
	t.Cleanup(func() { s.shutdown(0) })
	return s
}

// expectAfter compares the scripts that have started since the last call, once some time has passed.
func (s *notifyScene) expectAfter(d time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s.locked(func() {
		clustertest.Diff(s.t, "scripts", want, s.started)
		s.started = nil
	})
}

func notified(name string) *state.Group {
	g := clustertest.Group(name, "10.0.0.1/24")
	g.Notify = &state.Notify{Any: &state.ScriptCheck{Path: "/any"}, Timeout: time.Minute}
	return &g
}

func TestNotifyEnvironment(t *testing.T) {
	master := transition{role: roleMaster, previous: roleBackup, generation: 7, reason: "b failed", priority: 120}
	clustertest.Diff(t, "environment", []string{
		"VIPD_GROUP=web", "VIPD_NODE=a", "VIPD_INTERFACE=eth0", "VIPD_ADDRESSES=10.0.0.1/24", "VIPD_STATE=MASTER",
		"VIPD_PREVIOUS=BACKUP", "VIPD_SERIAL=7", "VIPD_REASON=b failed", "VIPD_LAST_HOLDER=", "VIPD_PRIORITY=120", "VIPD_SKIPPED=0",
	}, notifyEnv("a", notified("web"), master))
}

// The scripts of one group run in order, and do not delay those of another.
func TestScriptsRunInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newNotifyScene(t)
		web := notified("web")
		web.Notify.Master = &state.ScriptCheck{Path: "/up", Args: []string{"now"}}
		s.setRole(web, transition{role: roleMaster, priority: 120})
		s.expectAfter(0, "/up now")
		s.setRole(web, transition{role: roleFault})
		s.setRole(web, transition{role: roleBackup, priority: 120})
		s.setRole(notified("db"), transition{role: roleBackup, priority: 100})
		s.expectAfter(0, "/any INSTANCE db BACKUP 100")
		s.expectAfter(time.Minute, "/any INSTANCE web MASTER 120", "/any INSTANCE web BACKUP 120")
	})
}

func TestProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newNotifyScene(t)
		web := notified("web")
		expect := func(r role, want string) {
			t.Helper()
			s.setRole(web, transition{role: r})
			time.Sleep(time.Hour)
			clustertest.Diff(t, "problem", want, s.problems()["web"])
		}
		succeed := s.exec
		s.exec = hang
		expect(roleBackup, "/any for BACKUP: timed out after 1m0s")
		s.exec = func(context.Context, script.Command) (string, error) { return "no disk", errors.New("exit status 4") }
		expect(roleMaster, "/any for MASTER: exit status 4: no disk")
		s.exec = succeed
		expect(roleBackup, "")

		// A missing script is reported before a failover needs it.
		web.Notify.Master = &state.ScriptCheck{Path: "/up"}
		s.refused = map[string]error{"/up": errors.New("no such file")}
		expect(roleBackup, "/up for MASTER: "+script.ErrCannotRun.Error()+": no such file")
	})
}

func TestShutdownWaitsForScriptsUntilItsTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{
		time.Minute: 2 * time.Second, time.Second / 2: time.Second / 2,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newNotifyScene(t)
			s.setRole(notified("web"), transition{role: roleMaster})
			s.stopExcept(nil, "the daemon stopped")
			start := time.Now()
			s.shutdown(timeout)
			clustertest.Diff(t, "duration", want, time.Since(start))
		})
	}
}

// A deleted group gets STOP from the scripts that it had. A group whose scripts were removed gets nothing.
func TestRemovedGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newNotifyScene(t)
		for _, name := range []string{"web", "db"} {
			s.setRole(notified(name), transition{role: roleBackup, priority: 100})
			s.expectAfter(time.Minute, "/any INSTANCE "+name+" BACKUP 100")
		}
		s.forget("db")
		s.stopExcept(nil, "deleted")
		s.expectAfter(time.Minute, "/any INSTANCE web STOP 100")
		s.shutdown(0)
		clustertest.Diff(t, "groups left", 0, len(s.groups))
	})
}
