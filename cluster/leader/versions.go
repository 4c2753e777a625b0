package leader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// UsableVersion returns the newest version of commands that may be written, up to wanted: the one in use, or a newer one that
// all members report to read. behind lists the members that do not read wanted.
func (p *Proposer) UsableVersion(view *state.State, wanted int) (version int, behind []string) {
	if wanted <= view.Version {
		return view.Version, nil
	}
	version = wanted
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if a, _ := p.Reports.Of(name); a.CommandVersion < wanted {
			behind = append(behind, name)
			version = min(version, a.CommandVersion)
		}
	}
	return max(view.Version, version), behind
}

// permit returns an error if not all members read a version of commands.
func (p *Proposer) permit(version int) error {
	_, behind := p.UsableVersion(p.Raft.View(), version)
	if len(behind) == 0 {
		return nil
	}
	return fmt.Errorf("this takes version %d of the cluster's commands, which not all members read; %w: %s; "+
		"remove those that will not come back with `vipctl remove`", version, trust.ErrBehind, strings.Join(behind, ", "))
}

// awaitReadable waits a moment until all members read a version; the error lists those that do not.
func (p *Proposer) awaitReadable(ctx context.Context, version int) (err error) {
	p.AwaitMembers(ctx, func(*state.State) bool { err = p.permit(version); return err == nil })
	return err
}

// CheckReads returns an error if a node that reads commands up to a version is too old to join.
func (p *Proposer) CheckCommandVersion(node string, reads int) error {
	if in := p.Raft.View().Version; reads < in {
		return fmt.Errorf("%w: the vipd on %s is too old to join: it reads version %d of the cluster's commands, and version %d is in use; "+
			"install the vipd of the members first (%s on %s)", state.ErrInvalid, node, reads, in, p.Version, p.Node)
	}
	return nil
}
