package hold

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

// cloud is a script that sends a group to the node that a file names.
const cloud = `cd "${0%/*}"
case $1 in
check) [ "$(cat cloud)" = "$VIPD_NODE" ] || { echo "it goes to $(cat cloud)" >&2; exit 1; } ;;
attach) [ ! -e refuses ] || { echo "not authorised" >&2; exit 2; }; echo "$VIPD_NODE" >cloud; echo "attached $VIPD_ADDRESSES" ;;
esac`

var webAddress = []state.Address{{Prefix: netip.MustParsePrefix("10.9.0.100/24"), Interface: "eth0"}}

// attacher returns an Attacher of a stage, and what ends it.
func (s *stage) attacher() (a *Attacher, follow func(...*state.Group)) {
	a = NewAttacher(s.Base, s.programs, &Reconciler{ReconcilerOptions: ReconcilerOptions{Base: s.Base}})
	ctx, stop := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	s.Cleanup(func() { stop(); calls.Wait() })
	return a, func(groups ...*state.Group) {
		here := map[string]*state.Group{}
		for _, g := range groups {
			here[g.Name] = g
		}
		a.follow(ctx, &calls, here)
	}
}

func (s *stage) sends(to string) {
	s.Helper()
	clustertest.Check(s.T, os.WriteFile(filepath.Join(s.dir, "cloud"), []byte(to+"\n"), 0o600))
}

// A call of the former holder that takes effect after that of the holder does not win.
func TestLateCallIsMended(t *testing.T) {
	s := set(t)
	s.sends("n2")
	_, follow := s.attacher()
	g := &state.Group{Name: "web", Addresses: webAddress, Attach: s.script("attach", cloud)}
	follow(g)
	s.says("attached 10.9.0.100/24\n")
	s.sends("n2")
	s.says("attached 10.9.0.100/24\nattached 10.9.0.100/24\n")
}

// Whoever has released a group no longer attaches it, not even by a call that has begun.
func TestNothingIsAttachedAfterwards(t *testing.T) {
	s := set(t)
	s.sends("n2")
	_, follow := s.attacher()
	g := &state.Group{Name: "web", Addresses: webAddress, Attach: s.script("attach", `[ $1 = attach ] || exit 1; echo $$; sleep 1000`)}
	follow(g)
	s.await("a call", func() bool { return s.text() != "" })
	follow()
	s.gone(strings.TrimSpace(s.text()))
}

// A problem is reported while it lasts. The report tells a network that sends the group elsewhere from one that does not
// answer.
func TestUnattached(t *testing.T) {
	s := set(t)
	s.sends("n2")
	clustertest.Check(t, os.WriteFile(filepath.Join(s.dir, "refuses"), nil, 0o600))
	a, follow := s.attacher()
	reports := func(what string, is func(health.AttachFailure) bool) {
		t.Helper()
		s.await("a report that "+what, func() bool {
			var r health.Report
			a.AddTo(&r)
			return is(r.AttachFailed["web"])
		})
	}
	g := &state.Group{Name: "web", Addresses: webAddress, Attach: s.script("attach", cloud)}
	follow(g)
	reports("it is refused", func(u health.AttachFailure) bool {
		return u.Why == s.dir+"/attach attach: exit status 2: not authorised" && !u.Unsure && !u.Since.IsZero()
	})
	clustertest.Check(t, os.Remove(filepath.Join(s.dir, "refuses")))
	reports("all is well", func(u health.AttachFailure) bool { return u.Why == "" })

	g = &state.Group{Name: "web", Addresses: webAddress, Attach: s.script("silent", `echo "no answer" >&2; exit 28`)}
	follow(g)
	reports("nobody knows", func(u health.AttachFailure) bool { return u.Unsure && strings.HasSuffix(u.Why, "no answer") })
	follow()
	reports("it is gone", func(u health.AttachFailure) bool { return u.Why == "" })
}

// A cloud that refuses one call refuses all. A group that the report leaves out would count as reached.
func TestAllUnattachedGroupsAreReported(t *testing.T) {
	s := set(t)
	a, follow := s.attacher()
	groups, refuses := make([]*state.Group, 12), s.script("attach", "exit 1")
	for i := range groups {
		groups[i] = &state.Group{Name: "web" + strconv.Itoa(i), Addresses: webAddress, Attach: refuses}
	}
	follow(groups...)
	s.await("a report of all", func() bool {
		var r health.Report
		a.AddTo(&r)
		return !slices.ContainsFunc(groups, func(g *state.Group) bool { return r.AttachFailed[g.Name].Why == "" })
	})
}
