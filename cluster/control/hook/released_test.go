package hook

import (
	"context"
	"strings"
	"testing"
	"time"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/script"
	"vipd/e2e/frozen"
)

func TestVariablesOfFormerReleases(t *testing.T) {
	var now []string
	add := func(hook string, env []string) {
		for _, variable := range env {
			name, _, _ := strings.Cut(variable, "=")
			now = append(now, hook+" "+name)
		}
	}
	g := notified("web")
	g.Prepare = &state.Hook{Path: "prepare", Timeout: time.Minute}
	g.Release = &state.Hook{Path: "release", Timeout: time.Minute}
	s := newScene(t)
	s.exec = func(_ context.Context, c script.Command) (string, error) {
		add(c.Path, c.Env)
		return "", nil
	}
	handover := Handover{Node: "a", Log: clustertest.Quiet(), Scripts: s}
	frozen.Must(t, handover.Prepare(t.Context(), g, serving.Arrival{Token: 7}))
	frozen.Must(t, handover.Release(t.Context(), g))
	add("notify", notifyEnv("a", g, transition{}))
	add("attach", groupEnv("a", g))
	frozen.Names(t, "variables.txt", now)
}
