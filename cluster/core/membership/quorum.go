package membership

import (
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
)

// HasQuorumWithout reports whether the remaining voters would have a live quorum if name stopped voting. Otherwise the new
// configuration could never be committed, and neither could anything after it. isLive has an entry for each voter.
func HasQuorumWithout(isLive map[string]bool, name string) bool {
	var remaining, live int
	for voter := range isLive {
		if voter == name {
			continue
		}
		remaining++
		if isLive[voter] {
			live++
		}
	}
	return live >= promise.Quorum(remaining)
}

// CheckRemovable returns an error if removing the named member would leave the cluster without a quorum.
func CheckRemovable(view *state.State, name string) error {
	isLive := map[string]bool{}
	var down []string
	for voter, node := range view.Nodes {
		if !view.Votes(voter) {
			continue
		}
		isLive[voter] = node.Live()
		if !node.Live() && voter != name {
			down = append(down, voter)
		}
	}
	if !view.Votes(name) || len(view.Voters.Names) == 1 || HasQuorumWithout(isLive, name) {
		return nil
	}
	slices.Sort(down)
	return fmt.Errorf(
		"the cluster would lose quorum without %s: bring %s back first, or take it out with `vipctl remove`",
		name, strings.Join(down, ", "))
}
