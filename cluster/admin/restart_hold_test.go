package admin

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

func TestHoldRefused(t *testing.T) {
	fit := holdRequest{length: 10 * time.Second, profile: state.WAN, fenced: true, inTouch: true}
	clustertest.Check(t, fit.refuse())
	for name, change := range map[string]func(*holdRequest){
		"too short":          func(r *holdRequest) { r.length, r.profile = time.Second-1, state.Fast },
		"too long":           func(r *holdRequest) { r.length = time.Minute + 1 },
		"no longer than now": func(r *holdRequest) { r.length = state.WAN.Lease },
		"no fence":           func(r *holdRequest) { r.fenced = false },
		"no majority":        func(r *holdRequest) { r.inTouch = false },
		"just restarted":     func(r *holdRequest) { r.pending = true },
		"speaks VRRP":        func(r *holdRequest) { r.vrrp = "web" },
	} {
		r := fit
		if change(&r); r.refuse() == nil {
			t.Errorf("%s: not refused", name)
		}
	}
}
