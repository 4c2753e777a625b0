package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/vip/iproute"
)

// notification is one call of a node's notify script.
type notification struct {
	state, previous string
	generation      uint64
}

// notifications returns the log of a node's notify script.
func (s *scenario) notifications(dir string, n *harness.Node) (list []notification) {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(dir, n.Name))
	if err != nil && !os.IsNotExist(err) {
		s.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var t notification
		var group, previous string
		if _, err := fmt.Sscan(line, &group, &t.state, &t.generation, &previous); err != nil || group != "web" {
			s.Fatalf("invalid line in the log of %s: %q: %v", n, line, err)
		}
		t.previous = strings.Trim(previous, "<>")
		list = append(list, t)
	}
	return list
}

// awaitNotifications waits until a node's scripts were called for these roles, in order and with generations that never decrease.
func (s *scenario) awaitNotifications(dir string, n *harness.Node, want ...string) (last notification) {
	s.Helper()
	s.Await(fmt.Sprintf("%s is notified of %v", n, want), func(context.Context) error {
		list := s.notifications(dir, n)
		var roles []string
		last = notification{}
		for _, t := range list {
			takeover := t.state == "MASTER" && t.generation == 0 // the script ran before the log had the takeover
			if (t.generation < last.generation && !takeover) || t.previous != last.state {
				s.Fatalf("%s was notified of %+v after %+v", n, t, last)
			}
			roles = append(roles, t.state)
			last = t
		}
		if got := strings.Join(roles, " "); got != strings.Join(want, " ") {
			return fmt.Errorf("notifications = %s", got)
		}
		return nil
	})
	return last
}

// A group moves on an operator's command and back after its holder is killed. Each node's scripts run in order, with
// increasing generations. A slow script delays only itself, and the group's route follows the holder.
func TestNotifyScripts(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	s := newScenario(t, harness.New(t,
		harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\nscript_user: root\n"}))
	s.awaitHealthy()
	first := s.Nodes[0]
	second := s.Nodes[1]
	third := s.Nodes[2]
	script(t, dir, "notify", `[ "$1 $2 $3" = "INSTANCE $VIPD_GROUP $VIPD_STATE" ] || exit 9
echo "$VIPD_GROUP $VIPD_STATE $VIPD_SERIAL <$VIPD_PREVIOUS>" >> `+dir+`/$VIPD_NODE`)
	script(t, dir, "slow", "sleep 1")
	g := harness.Group("web", web4.String()+"/24")
	g.Preempt = false
	g.Routes = []iproute.Route{
		{To: netip.MustParsePrefix("203.0.113.0/24"), Source: web4, Hops: []iproute.Hop{{Interface: "eth0"}}},
	}
	g.Priorities = map[string]int{first.Name: 100, second.Name: 95, third.Name: 90}
	g.Notify = &state.Notify{
		Any: &state.ScriptCheck{Path: dir + "/notify"}, Backup: &state.ScriptCheck{Path: dir + "/slow"},
		Timeout: 20 * time.Second,
	}
	s.apply(g)
	w := s.watch(web4)
	awaitRoute := func(holder *harness.Node) {
		s.Helper()
		s.Await("the route is on "+holder.Name, func(context.Context) error {
			for _, n := range s.Nodes {
				if want := n == holder; n.Running() && want != (s.ip(n, "route", "show", "proto", "118") != "") {
					return fmt.Errorf("route on %s: want present = %t", n, want)
				}
			}
			return nil
		})
	}
	w.awaitHeld("web", first, web4)
	s.awaitNotifications(dir, second, "BACKUP")
	s.awaitNotifications(dir, third, "BACKUP")
	s.Await("the holder is notified", func(context.Context) error {
		if list := s.notifications(dir, first); len(list) == 0 || list[len(list)-1].state != "MASTER" {
			return fmt.Errorf("notifications = %v", list)
		}
		return nil
	})
	awaitRoute(first)
	w.step("another program removes the route")
	removedAt := time.Now()
	s.ip(first, "route", "delete", "203.0.113.0/24")
	awaitRoute(first)
	if took := time.Since(removedAt); took > failoverLimit {
		s.Errorf("the route was restored after %v, want at most %v", took, failoverLimit)
	}
	before := s.notifications(dir, first)
	previousGeneration := before[len(before)-1].generation
	s.Must(os.Remove(filepath.Join(dir, first.Name)))

	at := time.Now()
	w.step("web is moved to %s", second)
	s.move("web", second)
	w.awaitHeld("web", second, web4)
	w.checkDowntime(web4, at, plannedLimit) // The old holder's script takes longer than this.
	awaitRoute(second)
	master := s.awaitNotifications(dir, second, "BACKUP", "MASTER")
	s.Await("the old holder is notified", func(context.Context) error {
		if list := s.notifications(dir, first); len(list) != 1 ||
			list[0] != (notification{"BACKUP", "MASTER", master.generation}) {
			return fmt.Errorf("notifications = %v; the new holder got %v", list, master)
		}
		return nil
	})
	if master.generation <= previousGeneration {
		s.Errorf("the new holder's generation = %d, want more than %d", master.generation, previousGeneration)
	}

	w.step("%s is killed", second)
	s.Must(second.Kill())
	w.awaitHeld("web", first, web4)
	awaitRoute(first)
	s.Await("the survivor is notified", func(context.Context) error {
		if list := s.notifications(dir, first); len(list) != 2 || list[1].state != "MASTER" ||
			(list[1].generation != 0 && list[1].generation <= master.generation) {
			return fmt.Errorf("notifications = %v", list)
		}
		return nil
	})

	w.step("%s, which was killed, starts again and finds its route", second)
	if s.ip(second, "route", "show", "proto", "118") == "" {
		s.ip(second, "route", "add", "203.0.113.0/24", "dev", "eth0", "proto", "118") // The kernel removed it with the address.
	}
	s.Must(second.Start(s.Wait()))
	awaitRoute(first)

	s.drain(second, true)
	w.step("%s is stopped", first)
	s.Must(first.Terminate(s.Wait()))
	w.awaitHeld("web", third, web4)
	if list := s.notifications(dir, first); len(list) != 3 || list[2].state != "STOP" || list[2].previous != "MASTER" {
		s.Errorf("notifications of %s = %v, want STOP last", first, list)
	}
	s.awaitNotifications(dir, third, "BACKUP", "MASTER")
	awaitRoute(third)
}
