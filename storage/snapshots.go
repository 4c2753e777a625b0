package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const keptSnapshots = 2

// snapshots stores Raft's newest snapshots. Each is a sealed file, named by its ID, with one line of raft.SnapshotMeta
// followed by the content.
type snapshots struct {
	disk   *timedDisk
	dir    string
	logger hclog.Logger
}

// openSnapshots opens the store and removes snapshots that a crash left unfinished.
func openSnapshots(disk *timedDisk, dir string, logger hclog.Logger) (*snapshots, error) {
	unfinished, err := filepath.Glob(temporary(filepath.Join(dir, "*")))
	for _, name := range unfinished {
		err = errors.Join(err, os.Remove(name))
	}
	return &snapshots{disk: disk, dir: dir, logger: logger}, errors.Join(err, os.MkdirAll(dir, 0o700))
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, config raft.Configuration, configIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &snapshotSink{store: s, meta: raft.SnapshotMeta{
		Version:            version,
		ID:                 fmt.Sprintf("%020d-%d", index, term), // sorts by age
		Index:              index,
		Term:               term,
		Configuration:      config,
		ConfigurationIndex: configIndex,
	}}, nil
}

func (s *snapshots) file(id string) string { return filepath.Join(s.dir, id) }

// ids returns the IDs of all snapshots, the newest first.
func (s *snapshots) ids() (ids []string, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // A copy of the data directory may lack an empty directory.
	}
	for _, e := range slices.Backward(entries) {
		if !strings.HasSuffix(e.Name(), temporary("")) {
			ids = append(ids, e.Name())
		}
	}
	return ids, err
}

// List implements raft.SnapshotStore. It leaves out damaged snapshots.
func (s *snapshots) List() (list []*raft.SnapshotMeta, err error) {
	ids, err := s.ids()
	for _, id := range ids {
		if meta, _, err := s.Open(id); err == nil {
			list = append(list, meta)
		}
	}
	return list, err
}

// Open implements raft.SnapshotStore. It fails with ErrDamaged if the file is corrupt.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	text, err := readSealed(s.file(id))
	if err != nil {
		return nil, nil, err
	}
	line, content, _ := bytes.Cut(text, []byte("\n"))
	meta := new(raft.SnapshotMeta)
	if err := json.Unmarshal(line, meta); err != nil {
		return nil, nil, damaged(s.file(id), err)
	}
	return meta, io.NopCloser(bytes.NewReader(content)), nil
}

// checkCoverage checks that an intact snapshot covers everything before the log's entries first to last. It removes
// damaged snapshots that are not needed for that.
func (s *snapshots) checkCoverage(first, last uint64) error {
	spare, err := s.findSpareDamage(first, last)
	if err != nil {
		return err
	}
	for _, name := range spare {
		s.logger.Warn("removing a damaged snapshot; an older one and the log contain its data", "file", name)
		if err := os.RemoveAll(name); err != nil {
			return fmt.Errorf("remove a damaged snapshot: %w", err)
		}
	}
	return nil
}

// findSpareDamage returns the files of the damaged snapshots. It fails unless an intact one covers everything before the log's
// entries first to last.
func (s *snapshots) findSpareDamage(first, last uint64) (spare []string, err error) {
	ids, err := s.ids()
	if err != nil {
		return nil, err
	}
	var newest uint64 // the last index that an intact snapshot covers
	var damage error
	for _, id := range ids {
		meta, _, err := s.Open(id)
		if err != nil {
			spare = append(spare, s.file(id))
			damage = errors.Join(damage, err)
			continue
		}
		newest = max(newest, meta.Index)
	}
	hasGap := first > newest+1
	switch {
	case last > 0 && hasGap && damage == nil:
		return nil, damaged(s.dir,
			fmt.Errorf("the log begins with entry %d, and no snapshot covers the entries before it", first))
	case damage != nil && (last == 0 || hasGap):
		return nil, damage
	}
	return spare, nil
}

// snapshotSink buffers the content of a new snapshot.
type snapshotSink struct {
	bytes.Buffer
	meta  raft.SnapshotMeta
	store *snapshots // nil once the snapshot is closed or canceled
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	s.store = nil
	return nil
}

// Close writes the snapshot and removes the oldest one. It is idempotent, because Raft calls it twice.
func (s *snapshotSink) Close() error {
	store := s.store
	if store == nil {
		return nil
	}
	s.store = nil
	s.meta.Size = int64(s.Len())
	meta, err := json.Marshal(s.meta)
	if err != nil {
		return fmt.Errorf("write a snapshot: %w", err)
	}
	data := seal(slices.Concat(meta, []byte("\n"), s.Bytes()))
	if err := replaceFile(store.disk, store.file(s.meta.ID), data); err != nil {
		return err
	}
	ids, err := store.ids()
	for _, old := range ids[min(len(ids), keptSnapshots):] {
		err = errors.Join(err, os.Remove(store.file(old)))
	}
	return err
}
