package hook

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/script"
)

func TestHandoverScripts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := clustertest.Group("web", "10.0.0.1/24")
		g.Prepare = &state.Hook{Path: "/promote", Args: []string{"now"}, Timeout: time.Second}
		g.Release = &state.Hook{Path: "/demote", Timeout: time.Minute}
		s := newScene(t)
		arrival := serving.Arrival{Token: 7, LastHolder: "b"}
		h := Handover{Node: "a", Log: clustertest.Quiet(), Scripts: s}

		s.exec = func(_ context.Context, c script.Command) (string, error) {
			env := []string{
				"VIPD_GROUP=web", "VIPD_NODE=a", "VIPD_INTERFACE=eth0", "VIPD_ADDRESSES=10.0.0.1/24",
				"VIPD_HOOK=prepare", "VIPD_SERIAL=7", "VIPD_LAST_HOLDER=b",
			}
			clustertest.Diff(t, "command",
				script.Command{Path: "/promote", Args: []string{"now"}, Env: env}, c)
			return "no database\n", errors.New("exit status 3")
		}
		clustertest.Diff(t, "failure", "/promote: exit status 3: no database", fmt.Sprint(h.Prepare(t.Context(), &g, arrival)))

		s.exec = hang
		clustertest.Diff(t, "timeout", "/demote: timed out after 1m0s", fmt.Sprint(h.Release(t.Context(), &g)))

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		clustertest.Diff(t, "cancelled", true, errors.Is(h.Prepare(ctx, &g, arrival), context.Canceled))
	})
}
