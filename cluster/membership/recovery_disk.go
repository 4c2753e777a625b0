package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/state"
	"vipd/storage"
)

// RecoveryDisk is the data directory of a member that does not run.
type RecoveryDisk struct {
	*storage.Dir
	Address string // at which the other nodes reach this one
	Log     *slog.Logger
}

// Begin writes the next generation of a cluster. id has the new cluster's ID, and who ordered the recovery. own is this
// node as it was when the recovery was decided. wait is how long leases that others granted may still last.
//
// The identity comes first, with a note of what is left to do. If the daemon is killed in between, its next start completes
// the rest by Resume.
func (d RecoveryDisk) Begin(id storage.Identity, own RecoveryMember, wait time.Duration) error {
	return d.change(id, func(stores *storage.Raft, end consensus.LogPosition) error {
		if end.Term != own.Term || end.Index != own.Index {
			return fmt.Errorf("the log has grown meanwhile, from entry %d to %d: the cluster has a majority again", own.Index, end.Index)
		}
		// After its next start this voter waits for the end of leases that others may have granted.
		if err := stores.Ceiling.Set(max(wait, stores.Ceiling.Lease())); err != nil {
			return err
		}
		d.Log.Warn("the cluster continues from this node alone", "cluster", id.ClusterID, "entry", end.Index, "term", end.Term)
		return d.SaveIdentity(id)
	})
}

// Resume completes a recovery that was interrupted. Repeating it does no harm.
func (d RecoveryDisk) Resume(id storage.Identity) error {
	d.Log.Warn("continuing an interrupted recovery", "cluster", id.ClusterID)
	return d.change(id, func(*storage.Raft, consensus.LogPosition) error { return nil })
}

// change calls prepare, appends what begins the identity's generation to the log, and saves the identity.
func (d RecoveryDisk) change(id storage.Identity, prepare func(*storage.Raft, consensus.LogPosition) error) (err error) {
	stores, err := d.OpenRaft(consensus.Logger(d.Log))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stores.Close()) }()
	o := consensus.Options{Name: id.Node, Address: d.Address, Logger: d.Log, Logs: stores.Logs, Stable: stores.Stable, Snapshots: stores.Snapshots}
	end, err := consensus.ReadLastPosition(o)
	switch {
	case err != nil:
		return err
	case end.Index == 0:
		return errors.New("the log is empty, so there is nothing to recover")
	}
	if err := prepare(stores, end); err != nil {
		return err
	}
	cmd := state.Command{At: time.Now(), By: id.Recovers, Recover: &state.Recover{Cluster: id.ClusterID, Node: id.Node}}
	if err := consensus.Bootstrap(o, cmd); err != nil {
		return err
	}
	id.Recovers = ""
	return d.SaveIdentity(id)
}
