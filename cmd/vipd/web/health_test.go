package web

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/api"
	"vipd/vip/clock"
)

// get asks a handler, and returns its status code.
func get(h http.Handler, path string) int {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code
}

func handler(ask func(context.Context) (api.Health, error)) http.Handler {
	h := newHealth(ask)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", h.node)
	mux.HandleFunc("GET /holds/{group}", h.group)
	return mux
}

var servingWeb = map[string]api.GroupState{"web": api.GroupServing}

func TestHealth(t *testing.T) {
	for _, c := range []struct {
		name                 string
		said                 api.Health
		err                  error
		healthz, holds, none int
	}{
		{"holder", api.Health{Node: "a", Lease: time.Minute, Holds: servingWeb}, nil, 200, 200, 503},
		{"holder that clients do not reach", api.Health{Node: "a", Lease: time.Minute, Holds: map[string]api.GroupState{"web": api.GroupUnreachable}}, nil, 200, 200, 503},
		{"member without groups", api.Health{Node: "a", Lease: time.Minute}, nil, 200, 503, 503},
		{"should hold nothing, but does still", api.Health{Node: "a", Lease: time.Minute, Holds: servingWeb, Problem: "stopping"}, nil, 503, 200, 503},
		{"the lease ended before the answer was read", api.Health{Node: "a", Holds: servingWeb}, nil, 503, 503, 503},
		{"no daemon", api.Health{}, errors.New("connection refused"), 503, 503, 503},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := handler(func(context.Context) (api.Health, error) { return c.said, c.err })
			for path, want := range map[string]int{"/healthz": c.healthz, "/holds/web": c.holds, "/holds/db": c.none} {
				if got := get(h, path); got != want {
					t.Errorf("GET %s: %d, want %d", path, got, want)
				}
			}
		})
	}
}

// A flood of requests costs the daemon one query per healthInterval, and no response is older than its request.
func TestManyRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		var holds atomic.Bool
		holds.Store(true)
		h := handler(func(context.Context) (api.Health, error) {
			asked.Add(1)
			s := api.Health{Lease: time.Hour}
			if holds.Load() {
				s.Holds = servingWeb
			}
			return s, nil
		})
		began := clock.Now()
		var visitors sync.WaitGroup
		for range 1000 {
			visitors.Go(func() {
				if get(h, "/holds/web") != 200 {
					t.Error("the holder responded with an error")
				}
			})
		}
		visitors.Wait()
		holds.Store(false)
		if get(h, "/holds/web") != 503 {
			t.Error("a response is older than its request")
		}
		took := time.Duration(clock.Now() - began) // by the clock of leases, which no bubble stops
		if n := asked.Load(); n > 3+int64(took/healthInterval) {
			t.Errorf("the daemon was asked %d times in %v", n, took)
		}
	})
}
