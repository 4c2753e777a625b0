package spec

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
)

func TestWith(t *testing.T) {
	group := func(name string, priority int, checks ...string) state.Group {
		g := state.Group{Name: name, Priority: priority}
		for _, c := range checks {
			g.Checks = append(g.Checks, state.CheckUse{Name: c})
		}
		return g
	}
	check := func(name string) state.Check { return state.Check{Name: name} }
	before := Spec{Groups: []state.Group{group("db", 1, "all", "pg"), group("web", 1, "all")},
		Checks: []state.Check{check("all"), check("other"), check("pg")}}
	for name, tt := range map[string]struct{ got, want Spec }{
		"replace a group and add its check": {
			before.With(Spec{Groups: []state.Group{group("web", 2, "nginx")}, Checks: []state.Check{check("nginx")}},
				nil),
			Spec{Groups: []state.Group{group("db", 1, "all", "pg"), group("web", 2, "nginx")},
				Checks: []state.Check{check("all"), check("nginx"), check("other"), check("pg")}},
		},
		"delete a group and the check that only it used": {
			before.With(Spec{}, []string{"db", "unknown"}),
			Spec{Groups: []state.Group{group("web", 1, "all")}, Checks: []state.Check{check("all"), check("other")}},
		},
	} {
		if diff := cmp.Diff(tt.want, tt.got, equateAddresses); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
