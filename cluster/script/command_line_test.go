package script

import (
	"context"
	"slices"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
)

// systemd-run gets the arguments, the environment and the deadline unchanged.
func TestInTransientUnit(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second+time.Minute)
	defer cancel()
	got := inTransientUnit(ctx, []string{"/s/up", "a b", "$HOME"}, []string{"VIPD_GROUP=web", "VIPD_REASON=it is new"})
	for _, word := range []string{"--property=RuntimeMaxSec=89", "--setenv=VIPD_REASON=it is new"} {
		if !slices.Contains(got, word) {
			t.Errorf("%q lacks %s", got, word)
		}
	}
	clustertest.Diff(t, "command", []string{"--", "/s/up", "a b", "$$HOME"}, got[len(got)-4:])
}
