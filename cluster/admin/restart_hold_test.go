package admin

import (
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestRestartHoldIsRefused(t *testing.T) {
	valid := holdRequest{duration: 10 * time.Second, profile: state.Fast, fenced: true, hasLease: true}
	clustertest.Check(t, valid.validate())
	for name, change := range map[string]func(*holdRequest){
		"too short":                 func(r *holdRequest) { r.duration = time.Second - 1 },
		"too long":                  func(r *holdRequest) { r.duration = time.Minute + 1 },
		"not longer than the lease": func(r *holdRequest) { r.profile.Lease = r.duration },
		"no fence":                  func(r *holdRequest) { r.fenced = false },
		"no quorum":                 func(r *holdRequest) { r.hasLease = false },
		"just restarted":            func(r *holdRequest) { r.catchingUp = true },
		"runs a virtual router":     func(r *holdRequest) { r.vrrpGroup = "web" },
	} {
		request := valid
		change(&request)
		if request.validate() == nil {
			t.Errorf("%s: the request was accepted", name)
		}
	}
}
