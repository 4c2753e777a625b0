package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// RaftContents is everything in Raft's stores except the node's vote.
type RaftContents struct {
	Term     uint64
	MaxLease time.Duration
	// Snapshot describes the newest intact snapshot, and State is its content. Both are nil if there is none.
	Snapshot *raft.SnapshotMeta
	State    []byte
	Entries  []*raft.Log
}

// ReadRaft reads Raft's stores without changing them. It fails with ErrDamaged if data was lost. isIntact verifies the checksum
// of an entry; nil selects the current kind of checksum.
func (d *Dir) ReadRaft(isIntact func(*raft.Log) bool) (c RaftContents, err error) {
	voter, err := readVoterFile(d.file("voter"))
	if err != nil {
		return c, err
	}
	c.Term = voter.Term
	c.MaxLease = voter.MaxLease
	if isIntact == nil {
		isIntact = hasValidChecksum
	}
	if c.Entries, err = d.readLog(voter, isIntact); err != nil {
		return c, err
	}
	var first, last uint64
	if len(c.Entries) > 0 {
		first, last = c.Entries[0].Index, c.Entries[len(c.Entries)-1].Index
	}
	snapshots := &snapshots{dir: d.file("raft/snapshots")}
	if _, err := snapshots.findSpareDamage(first, last); err != nil {
		return c, err
	}
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return c, err
	}
	meta, content, err := snapshots.Open(list[0].ID)
	if err != nil {
		return c, err
	}
	c.Snapshot = meta
	c.State, err = io.ReadAll(content)
	return c, err
}

// WriteRaft fills Raft's stores, which must be empty. It gives each entry a checksum that does not depend on the entries
// before it, so that logs which begin at different entries still agree where they overlap.
func (d *Dir) WriteRaft(c RaftContents) (err error) {
	if err := createVoterFile(d.disk, d.file("voter")); err != nil {
		return err
	}
	stores, err := d.OpenRaft(hclog.NewNullLogger())
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, stores.Close()) }()
	if err := stores.Voter.change(func(s *voterState) { s.Term, s.MaxLease = c.Term, c.MaxLease }); err != nil {
		return err
	}
	if meta := c.Snapshot; meta != nil {
		sink, err := stores.Snapshots.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
		if err != nil {
			return err
		}
		_, err = sink.Write(c.State)
		if err := errors.Join(err, sink.Close()); err != nil {
			return err
		}
	}
	for _, entry := range c.Entries {
		entry.Extensions = extensions(entry, 0)
	}
	return stores.Logs.StoreLogs(c.Entries)
}

// Upgrade brings the directory to the current format. write gets an empty directory, in which it may call WriteRaft, and then
// SaveIdentity and SaveSpecification. What it has written replaces the originals. Raft's stores must be closed.
//
// Nothing changes until the file "version" does. If the process ends after that, the next Open or Format completes the upgrade.
func (d *Dir) Upgrade(write func(next *Dir) error) error {
	next := &Dir{disk: d.disk, path: d.file("upgrading"), changing: newDiskLock()}
	if err := d.stage(next, write); err != nil {
		return errors.Join(fmt.Errorf("upgrade %s: %w", d.path, advise(err, d.path)), os.RemoveAll(next.path))
	}
	err := d.writeFormat()
	if err == nil {
		err = d.finishUpgrade()
	}
	if err != nil {
		return fmt.Errorf("upgrade %s: %w", d.path, advise(err, d.path))
	}
	return nil
}

func (d *Dir) stage(next *Dir, write func(*Dir) error) error {
	if err := errors.Join(os.RemoveAll(next.path), os.Mkdir(next.path, 0o700)); err != nil {
		return err
	}
	if err := write(next); err != nil {
		return err
	}
	return errors.Join(syncDir(d.disk, next.path), syncDir(d.disk, d.path))
}

// finishUpgrade puts the files of an Upgrade in place, which has taken effect. It can be repeated after a crash.
func (d *Dir) finishUpgrade() error {
	staged := d.file("upgrading")
	if !exists(staged) {
		return nil
	}
	if err := syncDir(d.disk, d.path); err != nil { // The new version must be durable before any original is touched.
		return err
	}
	if exists(d.file("upgrading/raft")) {
		// A restart-hold refers to the log that is being replaced.
		if err := errors.Join(os.RemoveAll(d.file("hold")), d.DiscardLog(), syncDir(d.disk, d.path)); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(staged)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := os.Rename(d.file("upgrading/"+entry.Name()), d.file(entry.Name())); err != nil {
			return err
		}
	}
	if err := syncDir(d.disk, d.path); err != nil {
		return err
	}
	return errors.Join(os.Remove(staged), syncDir(d.disk, d.path))
}
