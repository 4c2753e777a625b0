package wiring

import (
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/tickle"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/rotation"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/spec"
	"vipd/e2e/frozen"
	"vipd/storage"
)

// messages are the types that must stay compatible between versions: those that nodes exchange, what a daemon leaves to its
// successor in a restart-hold, and the JSON output of vipctl. A method stands for its request and its response.
var messages = map[string]any{
	"datagram/renew":          wire.Renewal{},
	"datagram/renew/response": wire.Response{},
	"datagram/voters":         wire.Voters{},
	"datagram/report":         wire.Report{},
	"datagram/progress":       wire.Progress{},
	"datagram/probe":          wire.Probe{},
	"progress":                progress.Progress{},
	"report":                  health.Report{},
	"gossip":                  mesh.MemberMeta{},

	"join":            (*membership.Admitter).Admit,
	"membership":      (*membership.Verifier).HandleQuery,
	"secret":          (*rotation.Rotator).Receive,
	"rotate":          (*rotation.Rotator).Begin,
	"abort-rotation":  (*rotation.Rotator).Abort,
	"propose":         (*proposer.Proposer).Receive,
	"preflight":       (*Member).Preflight,
	"retest":          (*check.Monitor).Retest,
	"drill-hooks":     (*Member).drillHooks,
	"log-state":       membership.LogState{},
	"new":             membership.DiscoveryResponse{},
	"connections":     (*tickle.Tickler).Receive,
	"recovery-status": membership.RecoveryStatus{},
	"token":           membership.TokenRequest{},
	"token/response":  membership.TokenResponse{},
	"snapshot":        state.State{},

	"hold":          storage.RestartHold{},
	"hold/promises": promise.ClientState{},

	"vipctl/status":     api.Status{},
	"vipctl/why":        api.GroupStatus{},
	"vipctl/health":     api.Health{},
	"vipctl/events":     api.EventList{},
	"vipctl/checks":     api.CheckList{},
	"vipctl/simulate":   api.SimulateResult{},
	"vipctl/bond":       api.Bonds{},
	"vipctl/get":        spec.Spec{},
	"vipctl/backup":     spec.Backup{},
	"vipctl/voters":     api.VotersResult{},
	"vipctl/token list": api.TokenList{},
}

// Messages may gain fields, but must keep those of every release: a receiver ignores unknown fields, and would read a
// missing one as zero.
func TestMessagesOfFormerReleases(t *testing.T) {
	var now []string
	for name, message := range messages {
		describe := frozen.Fields
		if strings.HasPrefix(name, "datagram/") {
			describe = frozen.Positions
		}
		now = append(now, describe(name, message)...)
	}
	// A former release treats these as hints for its virtual routers, and waits for adverts if it gets none.
	frozen.Names(t, "messages.txt", now, "routers.", "routers/response", "report.routers{}.w ")
}
