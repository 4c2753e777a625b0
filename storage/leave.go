package storage

import (
	"errors"
	"fmt"
	"os"
)

// ForgetCluster makes this the directory of a node that has joined nothing. It removes the identity, Raft's files and the
// voter's promises, and creates a new instance. Raft's stores must be closed first.
//
// The node stops being a member when the file "forgetting" is on the disk. After a crash the next Open removes the rest.
func (d *Dir) ForgetCluster() error {
	err := replaceFile(d.disk, d.file("forgetting"), nil)
	if err == nil {
		err = d.prepare()
	}
	if err != nil {
		return fmt.Errorf("forget cluster: %w", err)
	}
	return nil
}

func (d *Dir) finishForget() error {
	if !exists(d.file("forgetting")) {
		return nil
	}
	// The order does not matter, because the file "forgetting" is removed last.
	for _, name := range []string{"identity", "hold", "guard", "raft", "voter", "instance", "recovery-mode"} {
		if err := errors.Join(os.RemoveAll(d.file(name)), os.RemoveAll(temporary(d.file(name)))); err != nil {
			return err
		}
	}
	if err := syncDir(d.disk, d.path); err != nil {
		return err
	}
	return os.Remove(d.file("forgetting"))
}

// HasLeft reports whether this host left its cluster on command and has joined none since. Then it must not join one
// automatically.
func (d *Dir) HasLeft() bool { return exists(d.file("left")) }

// SetLeft records whether this host left its cluster on command.
func (d *Dir) SetLeft(left bool) error {
	err := os.RemoveAll(d.file("left"))
	if left {
		err = replaceFile(d.disk, d.file("left"), nil)
	}
	if err := errors.Join(err, syncDir(d.disk, d.path)); err != nil {
		return fmt.Errorf("record whether this host left its cluster: %w", err)
	}
	return nil
}

// DiscardLog moves Raft's log and snapshots to raft.discarded, replacing an earlier copy, so that an operator can still
// inspect them after ForgetCluster. Raft's stores must be closed.
func (d *Dir) DiscardLog() error {
	if !exists(d.file("raft")) {
		return nil
	}
	if err := os.RemoveAll(d.file("raft.discarded")); err != nil {
		return err
	}
	return os.Rename(d.file("raft"), d.file("raft.discarded"))
}

// RecoveryModeFile returns the path of the file that an operator creates to start the daemon without running Raft.
func (d *Dir) RecoveryModeFile() string { return d.file("recovery-mode") }

// InRecoveryMode reports whether RecoveryModeFile exists.
func (d *Dir) InRecoveryMode() bool { return exists(d.RecoveryModeFile()) }

// EndRecoveryMode removes RecoveryModeFile, if it exists.
func (d *Dir) EndRecoveryMode() error {
	return errors.Join(os.RemoveAll(d.RecoveryModeFile()), syncDir(d.disk, d.path))
}
