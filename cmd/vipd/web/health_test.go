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

// get sends a request to a handler and returns the status code.
func get(h http.Handler, path string) int {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code
}

func healthRoutes(fetch func(context.Context) (api.Health, error)) http.Handler {
	h := newHealthHandler(fetch)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", h.serveNode)
	mux.HandleFunc("GET /holds/{group}", h.serveGroup)
	return mux
}

var servingWeb = map[string]api.GroupState{"web": api.GroupServing}

func TestHealth(t *testing.T) {
	unreachableWeb := map[string]api.GroupState{"web": api.GroupUnreachable}
	for _, tt := range []struct {
		name           string
		health         api.Health
		err            error
		healthz, holds int // the status codes of /healthz and /holds/web
	}{
		{"holder", api.Health{Lease: time.Minute, Holds: servingWeb}, nil, 200, 200},
		{"unreachable holder", api.Health{Lease: time.Minute, Holds: unreachableWeb}, nil, 200, 200},
		{"standby", api.Health{Lease: time.Minute}, nil, 200, 503},
		{"stopping holder", api.Health{Lease: time.Minute, Holds: servingWeb, Problem: "stopping"}, nil, 503, 200},
		{"expired lease", api.Health{Holds: servingWeb}, nil, 503, 503},
		{"no daemon", api.Health{}, errors.New("connection refused"), 503, 503},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := healthRoutes(func(context.Context) (api.Health, error) { return tt.health, tt.err })
			for path, want := range map[string]int{"/healthz": tt.healthz, "/holds/web": tt.holds, "/holds/db": 503} {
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
		var queries atomic.Int64
		var holds atomic.Bool
		holds.Store(true)
		h := healthRoutes(func(context.Context) (api.Health, error) {
			queries.Add(1)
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
		took := time.Duration(clock.Now() - began) // The lease clock keeps running in virtual time.
		if n := queries.Load(); n > 3+int64(took/healthInterval) {
			t.Errorf("the daemon was queried %d times in %v", n, took)
		}
	})
}
