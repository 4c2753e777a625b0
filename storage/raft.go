package storage

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Raft holds the stores of hashicorp/raft: the log, the term and vote, and the snapshots. It also holds the longest
// lease that this voter grants.
type Raft struct {
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Voter     *voterFile // holds the longest lease that this voter grants
	*writeGuard
	*timedDisk

	log    *logStore
	checks sync.WaitGroup
}

// OpenRaft opens Raft's stores, and creates the log if the node has not joined a cluster. It fails with ErrDamaged,
// naming the file, if data was lost. A damaged snapshot is merely removed if an older one and the log cover it.
func (d *Dir) OpenRaft(logger hclog.Logger) (*Raft, error) {
	r := &Raft{timedDisk: d.disk, writeGuard: newWriteGuard(d.path)}
	if err := r.open(d, logger); err != nil {
		return nil, advise(fmt.Errorf("open Raft's stores: %w", errors.Join(err, r.closeFiles())), d.path)
	}
	return r, nil
}

func (r *Raft) open(d *Dir, logger hclog.Logger) (err error) {
	if err := os.MkdirAll(d.file("raft"), 0o700); err != nil {
		return err
	}
	r.Voter, err = openVoterFile(d.disk, d.file("voter"))
	if err != nil {
		return err
	}
	r.log, err = d.openLog(r.Voter, r.writeGuard)
	if err != nil {
		return err
	}
	snapshots, err := openSnapshots(d.disk, d.file("raft/snapshots"), logger)
	if err != nil {
		return err
	}
	if err := snapshots.checkCoverage(r.log.ends()); err != nil {
		return err
	}
	r.Logs = r.log
	r.Stable = &termAndVote{voter: r.Voter, writes: r.writeGuard}
	r.Snapshots = snapshots
	return errors.Join(syncDir(d.disk, d.file("raft")), syncDir(d.disk, d.path))
}

// HasState reports whether Raft has run on these stores before. It writes a term before anything else.
func (r *Raft) HasState() bool { return r.Voter.state.Load().Term > 0 }

// NearlyFull reports whether the data directory has less than MinFreeSpace left.
func (r *Raft) NearlyFull() bool {
	free, err := FreeSpace(r.writeGuard.dir)
	return err == nil && free < MinFreeSpace
}

// MarkDiverged records that the cluster has committed other entries than this log contains. All later writes fail with
// the returned error, which wraps ErrDamaged.
func (r *Raft) MarkDiverged(why error) error { return r.writeGuard.fail(diverged(r.log.path, why)) }

// CheckDisk starts a small write in the background, so that a hanging or failed disk is noticed.
func (r *Raft) CheckDisk() {
	r.checks.Go(func() {
		_ = r.writeGuard.do("check the disk", r.Voter.touch) // Failed reports the error.
	})
}

// SyncDisk is like CheckDisk, but writes no data. It notices a device that hangs or has failed, and a file system that has become
// read-only.
func (r *Raft) SyncDisk() {
	r.checks.Go(func() {
		_ = r.writeGuard.do("check the disk", r.Voter.sync) // Failed reports the error.
	})
}

// TestWrite checks whether the stores could be reopened after a failed write: it rewrites the voter file, and writes as
// much data as a new copy of the log would need.
func (r *Raft) TestWrite() error {
	log, err := os.OpenFile(r.log.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	info, err := log.Stat()
	if err := errors.Join(err, log.Close()); err != nil {
		return err
	}
	if err := r.Voter.flush(); err != nil {
		return err
	}
	scratch := temporary(r.log.path) + ".test"
	err = r.writeFile(scratch, make([]byte, info.Size()+boltFirstSize))
	return errors.Join(err, os.Remove(scratch))
}

// Close closes the stores. Raft must be shut down first. Close waits for a write in progress.
func (r *Raft) Close() error {
	r.checks.Wait()
	var err error
	if r.Err() == nil {
		err = r.Voter.flush() // records the log's end
	}
	if err := errors.Join(err, r.closeFiles()); err != nil {
		return fmt.Errorf("close Raft's stores: %w", err)
	}
	return nil
}

// closeFiles closes the files that have been opened so far.
func (r *Raft) closeFiles() (err error) {
	if r.log != nil {
		err = r.log.bolt.Close()
	}
	if r.Voter != nil {
		err = errors.Join(err, r.Voter.close())
	}
	return err
}
