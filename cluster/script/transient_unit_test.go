package script

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/internal/clustertest"
)

// systemd-run gets the arguments and the environment unchanged, and a time limit that ends after the deadline.
func TestTransientUnitCommandLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		env := []string{"VIPD_GROUP=web", "VIPD_REASON=it is new"}
		got := newTransientUnit(nil, nil).wrap(ctx, "/s/up", []string{"/s/up", "a b", "$HOME"}, env)
		for _, word := range []string{"--property=RuntimeMaxSec=3500ms", "--setenv=VIPD_REASON=it is new"} {
			if !slices.Contains(got, word) {
				t.Errorf("%q lacks %s", got, word)
			}
		}
		clustertest.Diff(t, "command", []string{"--", "/s/up", "a b", "$$HOME"}, got[len(got)-4:])
	})
}
