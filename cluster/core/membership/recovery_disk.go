package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/storage"
)

// RecoveryDisk performs a recovery on the data directory of a stopped member.
type RecoveryDisk struct {
	*storage.Dir
	Address string // at which other nodes reach this one
	Log     *slog.Logger
}

// RecoveryBase is the state from which a recovery continues, and the log position that it corresponds to.
type RecoveryBase struct {
	State    *state.State
	Position consensus.LogPosition
	Skipped  []uint64 // indexes of unreadable entries that State does not include
}

// Read returns the state at the end of the log, without the entries that this version cannot read.
func (d RecoveryDisk) Read() (base RecoveryBase, err error) {
	err = d.withStores("", func(_ *storage.Raft, o consensus.Options, last consensus.LogPosition) (err error) {
		base.Position = last
		base.State, base.Skipped, err = consensus.ReplayStores(o)
		return err
	})
	return base, err
}

// Begin starts the next generation of a cluster. id has the new cluster ID and says who ordered the recovery. decidedAt
// is this node's log position when the recovery was decided, and wait is how long the lost voters' leases may still
// last. If base is not nil, it replaces this node's log.
//
// The identity is saved before the log records the recovery. If the daemon is killed in between, Resume finishes the
// job.
func (d RecoveryDisk) Begin(
	id storage.Identity, decidedAt consensus.LogPosition, base *RecoveryBase, wait time.Duration,
) error {
	return d.withStores(id.Node, func(stores *storage.Raft, o consensus.Options, last consensus.LogPosition) error {
		if last.Term != decidedAt.Term || last.Index != decidedAt.Index {
			return fmt.Errorf("the log has grown from entry %d to %d meanwhile: the cluster has a quorum again",
				decidedAt.Index, last.Index)
		}
		// A voter grants nothing for its longest lease after a start, which lets the lost voters' leases expire.
		if err := stores.Voter.SetMaxLease(max(wait, stores.Voter.MaxLease())); err != nil {
			return err
		}
		if base != nil {
			if err := consensus.InstallState(o, base.State, base.Position); err != nil {
				return err
			}
		}
		d.Log.Warn("recovering: the cluster continues from this node alone", "cluster", id.ClusterID)
		if err := d.SaveIdentity(id); err != nil {
			return err
		}
		return d.finish(id, o)
	})
}

// Resume completes an interrupted recovery. It is idempotent.
func (d RecoveryDisk) Resume(id storage.Identity) error {
	d.Log.Warn("resuming an interrupted recovery", "cluster", id.ClusterID)
	return d.withStores(id.Node, func(_ *storage.Raft, o consensus.Options, _ consensus.LogPosition) error {
		return d.finish(id, o)
	})
}

// finish appends the recovery to the log, and records in the identity that nothing is left to do.
func (d RecoveryDisk) finish(id storage.Identity, o consensus.Options) error {
	cmd := state.Command{At: time.Now(), By: id.Recovers, Recover: &state.Recover{Cluster: id.ClusterID, Node: id.Node}}
	if err := consensus.Bootstrap(o, cmd); err != nil {
		return err
	}
	id.Recovers = ""
	return d.SaveIdentity(id)
}

// withStores opens Raft's stores for the duration of do. It fails if the log is empty.
func (d RecoveryDisk) withStores(
	node string, do func(*storage.Raft, consensus.Options, consensus.LogPosition) error,
) (err error) {
	stores, err := d.OpenRaft(consensus.Logger(d.Log))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stores.Close()) }()
	o := consensus.Options{
		Name:      node,
		Address:   d.Address,
		Logger:    d.Log,
		Logs:      stores.Logs,
		Stable:    stores.Stable,
		Snapshots: stores.Snapshots,
	}
	last, err := consensus.ReadLastPosition(o)
	if err != nil {
		return err
	}
	if last.Index == 0 {
		return errors.New("the log is empty, so there is nothing to recover")
	}
	return do(stores, o, last)
}
