package consensus

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAppendsWaitForUnreachablePeer(t *testing.T) {
	type fixture struct {
		contacts contacts
		deposed  atomic.Bool
		cancel   context.CancelFunc
	}
	for name, release := range map[string]func(*fixture){
		"until a heartbeat gets through": func(f *fixture) { f.contacts.record("b", time.Now(), nil) },
		"until the node stops":           func(f *fixture) { f.cancel() },
		"until leadership is lost": func(f *fixture) {
			f.deposed.Store(true)
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				f := &fixture{cancel: cancel}
				var returned atomic.Bool
				f.contacts.record("b", time.Now(), io.EOF)
				go func() {
					f.contacts.awaitReachable(ctx, "b", func() bool { return !f.deposed.Load() })
					returned.Store(true)
				}()
				time.Sleep(time.Minute)
				diff(t, "returned while the peer is unreachable", false, returned.Load())

				release(f)
				synctest.Wait()
				diff(t, "returned", true, returned.Load())
			})
		})
	}
}
