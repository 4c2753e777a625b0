package bond

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// storeFile is the name of a Store's file in its directory.
const storeFile = "bonds.json"

// A Store remembers bond configurations across reboots, so that a host keeps its network when the node file is invalid
// or contains a change that was rolled back. Reading it needs neither a lock nor a writable file system.
// The zero Store remembers nothing.
type Store struct {
	Dir string // the daemon's data directory
}

// storedConfigs is the content of a Store.
type storedConfigs struct {
	// Working is the last configuration that was applied successfully.
	Working []Config `json:"working,omitempty"`
	// Rejected is a later configuration that was rolled back, or whose confirmation was interrupted.
	Rejected []Config `json:"rejected,omitempty"`
}

// isRejected reports whether configs is the configuration that was rolled back.
func (s storedConfigs) isRejected(configs []Config) bool {
	return len(s.Rejected) > 0 && sameJSON(s.Rejected, configs)
}

func sameJSON(a, b any) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

// load returns the stored configurations. They are empty if nothing has been stored.
func (s Store) load() (storedConfigs, error) { return readJSON[storedConfigs](s.Dir, storeFile) }

// readJSON returns the content of a file in a directory. That is zero if either does not exist.
func readJSON[T any](dir, name string) (T, error) {
	var content, zero T
	path := filepath.Join(dir, name)
	data, err := os.ReadFile(path)
	switch {
	case dir == "" || errors.Is(err, fs.ErrNotExist):
		return zero, nil
	case err != nil:
		return zero, err
	}
	if err := json.Unmarshal(data, &content); err != nil {
		return zero, fmt.Errorf("read %s: %w", path, err)
	}
	return content, nil
}

// setWorking records a configuration that works, and forgets the rejected one.
func (s Store) setWorking(configs []Config) error {
	return s.update(func(stored *storedConfigs) { *stored = storedConfigs{Working: configs} })
}

// setRejected records a configuration that must not be applied at the next start.
func (s Store) setRejected(configs []Config) error {
	return s.update(func(stored *storedConfigs) { stored.Rejected = configs })
}

// update replaces the file if change alters its content.
func (s Store) update(change func(*storedConfigs)) error {
	before, loadErr := s.load() // an unreadable file is replaced
	after := before
	change(&after)
	if loadErr == nil && sameJSON(before, after) {
		return nil
	}
	return writeJSON(s.Dir, storeFile, after)
}

// writeJSON replaces a file in a directory atomically. Without a directory, it does nothing.
func writeJSON[T any](directory, name string, content T) error {
	data, err := json.Marshal(content)
	if directory == "" || err != nil {
		return err
	}
	path := filepath.Join(directory, name)
	file, err := os.OpenFile(path+".new", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(directory)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
