package script

import (
	"context"
	"slices"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
)

// systemd runs the same words, with the same variables, and ends them in time.
func TestUnitOf(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second+time.Minute)
	defer cancel()
	got := unitOf(ctx, []string{"/s/up", "a b", "$HOME"}, []string{"VIPD_GROUP=web", "VIPD_REASON=it is new"})
	for _, word := range []string{"--property=RuntimeMaxSec=89", "--setenv=VIPD_REASON=it is new"} {
		if !slices.Contains(got, word) {
			t.Errorf("%q lacks %s", got, word)
		}
	}
	clustertest.Diff(t, "command", []string{"--", "/s/up", "a b", "$$HOME"}, got[len(got)-4:])
}
