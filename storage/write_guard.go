package storage

import (
	"context"
	"fmt"
)

// writeGuard wraps the writes to Raft's stores, and refuses all of them after the first failure or detected damage.
// Raft would retry, and a second sync can succeed although the data of the failed one never reached the disk.
type writeGuard struct {
	dir    string
	failed context.Context // canceled with the first error
	stop   context.CancelCauseFunc
}

func newWriteGuard(dir string) *writeGuard {
	failed, stop := context.WithCancelCause(context.Background())
	return &writeGuard{dir: dir, failed: failed, stop: stop}
}

// do runs a write unless an earlier one has failed.
func (w *writeGuard) do(what string, write func() error) error {
	if err := w.Err(); err != nil {
		return fmt.Errorf("%s: the data directory no longer accepts writes: %w", what, err)
	}
	if err := write(); err != nil {
		return w.fail(fmt.Errorf("%s: %w", what, err))
	}
	return nil
}

// fail refuses all further writes, and returns err with its remedy.
func (w *writeGuard) fail(err error) error {
	err = advise(err, w.dir)
	w.stop(err)
	return err
}

// Failed is closed after the first failed write or detected damage. Raft must then stop, and may resume only with
// reopened stores.
func (w *writeGuard) Failed() <-chan struct{} { return w.failed.Done() }

// Err returns why Failed is closed, or nil.
func (w *writeGuard) Err() error { return context.Cause(w.failed) }
