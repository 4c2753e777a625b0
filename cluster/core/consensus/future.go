package consensus

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
)

// await returns the error of a future, or the cause of ctx if that ends first.
func await(ctx context.Context, f raft.Future) error {
	abandoned := make(chan struct{})
	defer close(abandoned)
	// Raft never answers a future that was still queued at shutdown, which would leak the goroutine below. Its futures
	// stop waiting when their ShutdownCh is closed, but their types are unexported.
	if future := reflect.Indirect(reflect.ValueOf(f)); future.CanAddr() {
		if field := future.FieldByName("ShutdownCh"); field.CanSet() {
			field.Set(reflect.ValueOf(abandoned))
		}
	}
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// awaitChange waits until a configuration change is committed.
func awaitChange(action, server string, f raft.IndexFuture) error {
	if err := f.Error(); err != nil {
		return fmt.Errorf("%s %s: %w", action, server, leaderError(err))
	}
	return nil
}

// leaderError adds state.ErrNotLeader to the errors after which the caller should try the next leader.
func leaderError(err error) error {
	for _, target := range []error{
		raft.ErrNotLeader, raft.ErrLeadershipLost, raft.ErrLeadershipTransferInProgress, raft.ErrRaftShutdown,
	} {
		if errors.Is(err, target) {
			return errors.Join(state.ErrNotLeader, err)
		}
	}
	return err
}
