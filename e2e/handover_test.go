package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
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
