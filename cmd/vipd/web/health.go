package web

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"vipd/cluster/api"
	"vipd/vip/clock"
)

const (
	healthTimeout  = 500 * time.Millisecond // for the daemon's response
	healthInterval = 10 * time.Millisecond  // the minimum time between two queries to the daemon
)

// healthHandler serves load balancers. Concurrent requests share one query to the daemon. That query always starts
// after they have arrived, because an older response could name a former holder.
type healthHandler struct {
	fetch    func(context.Context) (api.Health, error)
	querying chan struct{} // a semaphore that guards last
	last     healthQuery
}

// healthQuery is the result of one query to the daemon.
type healthQuery struct {
	api.Health
	err       error
	startedAt int64 // on the lease clock
}

// expired reports whether the lease in the response has run out, which can happen before it is read.
func (q healthQuery) expired() bool { return clock.Now() >= q.startedAt+int64(q.Lease) }

func newHealthHandler(fetch func(context.Context) (api.Health, error)) *healthHandler {
	return &healthHandler{fetch: fetch, querying: make(chan struct{}, 1)}
}

// query returns the result of a query that started after the call.
func (h *healthHandler) query() healthQuery {
	calledAt := clock.Now()
	h.querying <- struct{}{}
	defer func() { <-h.querying }()
	if h.last.startedAt > calledAt {
		return h.last
	}
	time.Sleep(healthInterval - time.Duration(clock.Now()-h.last.startedAt))
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	h.last.startedAt = clock.Now()
	h.last.Health, h.last.err = h.fetch(ctx)
	return h.last
}

// serveNode handles GET /healthz.
func (h *healthHandler) serveNode(w http.ResponseWriter, _ *http.Request) {
	switch q := h.query(); {
	case q.err != nil:
		respond(w, http.StatusServiceUnavailable, "vipd is not responding: "+q.err.Error())
	case q.Problem != "":
		respond(w, http.StatusServiceUnavailable, q.Problem)
	case q.expired():
		respond(w, http.StatusServiceUnavailable, "the lease has expired")
	default:
		respond(w, http.StatusOK, q.Node+" can hold groups")
	}
}

// serveGroup handles GET /holds/GROUP.
func (h *healthHandler) serveGroup(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("group")
	q := h.query()
	switch state, held := q.Holds[name]; {
	case q.err != nil:
		respond(w, http.StatusServiceUnavailable, "vipd is not responding: "+q.err.Error())
	case !held || q.expired():
		respond(w, http.StatusServiceUnavailable, fmt.Sprintf("%s does not hold %s", q.Node, name))
	case state != api.GroupServing:
		// A load balancer connects to the host's own address, which works even if the virtual IP is unreachable.
		respond(w, http.StatusOK, fmt.Sprintf("%s holds %s, but its state is %s", q.Node, name, state))
	default:
		respond(w, http.StatusOK, fmt.Sprintf("%s holds %s", q.Node, name))
	}
}

// respond sends one line of text that must not be cached.
func respond(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}
