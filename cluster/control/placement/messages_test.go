package placement

import (
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// Messages may be reworded in any release while the log still contains the old text, so decisions must not depend on
// them.
func TestDecisionsIgnoreMessages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		for name, a := range c.Assignments {
			a.Reason.Cause = rapid.SampledFrom([]state.Cause{
				state.NewGroup, state.NodeFailed, state.NodeUnhealthy,
			}).Draw(t, "cause")
			a.Reason.Detail = rapid.SampledFrom([]string{"", "the group is new"}).Draw(t, "detail")
			c.withHealth(rapid.SampledFrom([]string{"n1", "n2"}).Draw(t, "node"), func(h *NodeHealth) {
				h.Unknown = map[string]string{name: "it has not run check nginx yet"}
			})
		}
		before := decisions(Decide(c.State, c.health, 0, nil))
		for _, a := range c.Assignments {
			reword(reflect.ValueOf(&a.Reason.Detail).Elem())
		}
		for name, h := range c.health {
			run := h.Incarnation
			reword(reflect.ValueOf(&h).Elem())
			h.Incarnation = run
			c.health[name] = h
		}
		after := decisions(Decide(c.State, c.health, 0, nil))
		for _, list := range [][]decision{before, after} {
			for i := range list {
				list[i].Reason.Detail = ""
				list[i].Groups = nil // Moves are merged by reason, which includes the message.
			}
		}
		if diff := cmp.Diff(before, after); diff != "" {
			t.Fatalf("rewording changed the decisions (-before +after):\n%s", diff)
		}
	})
}

// reword replaces every non-empty string in v.
func reword(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() > 0 {
			v.SetString("other words")
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			reword(field)
		}
	case reflect.Slice:
		for i := range v.Len() {
			reword(v.Index(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := reflect.New(v.Type().Elem()).Elem()
			value.Set(v.MapIndex(key))
			reword(value)
			v.SetMapIndex(key, value)
		}
	}
}
