package storage

import (
	"errors"
	"fmt"
	"os"
)

// ForgetCluster resets the directory to that of a node without a cluster, with a new ID. Raft's stores must be closed.
//
// The reset takes effect when the file "forgetting" is durable. After a crash, the next Open completes it.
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

// finishForget completes a ForgetCluster that has begun, if there is one. version is the directory's format so far.
func (d *Dir) finishForget(version int) error {
	if !exists(d.file("forgetting")) {
		return nil
	}
	// The order does not matter, because the file "forgetting" is removed last.
	for _, name := range []string{"identity", "hold", "guard", "raft", "voter", "instance", "recovery-mode", "upgrading"} {
		if err := errors.Join(os.RemoveAll(d.file(name)), os.RemoveAll(temporary(d.file(name)))); err != nil {
			return err
		}
	}
	if err := syncDir(d.disk, d.path); err != nil {
		return err
	}
	if version != formatVersion {
		if err := d.writeFormat(); err != nil {
			return err
		}
	}
	return os.Remove(d.file("forgetting"))
}

// HasLeft reports whether an operator made this host leave its cluster, and it has joined none since. Such a host must
// not join automatically.
func (d *Dir) HasLeft() bool { return exists(d.file("left")) }

// SetLeft sets what HasLeft reports.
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
