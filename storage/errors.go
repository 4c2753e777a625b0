package storage

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// The errors that wrap these name the file and the remedy.
var (
	// ErrLocked means that another process is using the directory.
	ErrLocked = errors.New("data directory is in use")
	// ErrNewerVersion means that a newer vipd wrote the directory in a format that this one does not know.
	ErrNewerVersion = errors.New("data directory was written by a newer vipd")
	// ErrDamaged means that a file does not contain what was written to it.
	ErrDamaged = errors.New("damaged")
)

// remedy applies to a directory that lost data. Deleting only the damaged file would make the node forget its votes.
const remedy = "restore the whole data directory from the disk it was on, or run `vipctl remove` for this node " +
	"on another one, empty the data directory here and join again"

// damaged returns an error that wraps ErrDamaged and names the file and the remedy.
func damaged(path string, why error) error {
	return fmt.Errorf("%s is %w (%w); %s", path, ErrDamaged, why, remedy)
}

// diverged returns the error for a log that differs from the one that a majority has committed.
func diverged(path string, why error) error {
	return fmt.Errorf("%s is %w: %w, perhaps because the host was restored from a backup; "+
		"this node rejoins its cluster with a new data directory", path, ErrDamaged, why)
}

// advise adds a remedy to a disk error if it knows one. These errors lose nothing that was acknowledged.
func advise(err error, path string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return fmt.Errorf("%w; free some space on the file system of %s", err, path)
	case errors.Is(err, unix.EROFS):
		return fmt.Errorf("%w; the file system of %s is read-only, perhaps after disk errors: check `dmesg`, "+
			"run fsck, remount it read-write, and restart vipd if it does not resume", err, path)
	case errors.Is(err, unix.EIO):
		return fmt.Errorf("%w; the disk of %s is failing: check `dmesg`, then %s", err, path, remedy)
	}
	return err
}
