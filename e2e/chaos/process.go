package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/e2e/harness"
)

const (
	// stopTimeout is how long a daemon may take to exit after SIGTERM. Taking longer is a finding.
	stopTimeout = 15 * time.Second
	// holdFor is the duration of a restart-hold, long enough to cover the restart.
	holdFor = 10 * time.Second
)

func (a *arena) kill(_ context.Context, n *harness.Node) error {
	a.supervisor.expectExit(n)
	return n.Kill()
}

// revive makes the supervisor start a daemon that is not running, and waits until it runs.
func (a *arena) revive(ctx context.Context, n *harness.Node) error {
	a.supervisor.want(n)
	return harness.Await(ctx, n.Name+" runs", func(context.Context) error {
		if !n.Running() {
			return errors.New("not running")
		}
		return nil
	})
}

func (a *arena) suspend(_ context.Context, n *harness.Node) error { return n.Stop() }

func (a *arena) resume(_ context.Context, n *harness.Node) error { return n.Cont() }

func killLeader(ctx context.Context, a *arena, _ Fault) error {
	callCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	n, err := a.Leader(callCtx)
	a.mu.Lock()
	a.leader = n // n is nil if there is no leader.
	a.mu.Unlock()
	if err != nil {
		return err
	}
	a.printf("the leader is %s", n)
	return a.kill(ctx, n)
}

func reviveLeader(ctx context.Context, a *arena, _ Fault) error {
	a.mu.Lock()
	n := a.leader
	a.mu.Unlock()
	if n == nil {
		return nil
	}
	return a.revive(ctx, n)
}

func (a *arena) terminate(_ context.Context, n *harness.Node) error {
	a.supervisor.expectExit(n)
	if !n.Running() {
		return nil
	}
	callCtx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	err := n.Terminate(callCtx)
	if callCtx.Err() != nil {
		a.note("%s did not exit within %v of SIGTERM; its log has a goroutine dump", n, stopTimeout)
	}
	return err
}

func (a *arena) terminateUnderHold(ctx context.Context, n *harness.Node) error {
	callCtx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_, err := api.Call(callCtx, n.Client, api.RestartHoldRequest{Duration: holdFor})
	return errors.Join(err, a.terminate(ctx, n))
}

// fillDisk fills a node's file system.
func (a *arena) fillDisk(_ context.Context, n *harness.Node) error {
	if a.disks[n.Name] == "" {
		return fmt.Errorf("%s has no separate disk", n)
	}
	f, err := os.Create(a.ballast(n))
	if err != nil {
		return err
	}
	defer f.Close()
	for block := make([]byte, 1<<16); ; {
		if _, err := f.Write(block); errors.Is(err, unix.ENOSPC) {
			return nil
		} else if err != nil {
			return fmt.Errorf("fill the disk of %s: %w", n, err)
		}
	}
}

func (a *arena) emptyDisk(_ context.Context, n *harness.Node) error {
	if a.disks[n.Name] == "" {
		return nil
	}
	if err := os.Remove(a.ballast(n)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (a *arena) ballast(n *harness.Node) string { return filepath.Join(a.disks[n.Name], "ballast") }
