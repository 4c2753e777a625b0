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

// health serves load balancers. Concurrent requests share one query to the daemon. That query always starts after they
// have arrived, because an older response could name a former holder.
type health struct {
	ask  func(context.Context) (api.Health, error)
	turn chan struct{} // a semaphore that is held during a query
	last query
}

type query struct {
	api.Health
	err   error
	asked int64 // when the query started, on the lease clock
}

func newHealth(ask func(context.Context) (api.Health, error)) *health {
	return &health{ask: ask, turn: make(chan struct{}, 1)}
}

// current returns the result of a query that started after the call.
func (h *health) current() query {
	came := clock.Now()
	h.turn <- struct{}{}
	defer func() { <-h.turn }()
	if h.last.asked > came {
		return h.last
	}
	time.Sleep(healthInterval - time.Duration(clock.Now()-h.last.asked))
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	h.last.asked = clock.Now()
	h.last.Health, h.last.err = h.ask(ctx)
	return h.last
}

// expired reports whether the lease in the response has run out, which can happen before it is read.
func (q query) expired() bool { return clock.Now() >= q.asked+int64(q.Lease) }

// node handles GET /healthz.
func (h *health) node(w http.ResponseWriter, _ *http.Request) {
	switch q := h.current(); {
	case q.err != nil:
		answer(w, false, "vipd is not responding: "+q.err.Error())
	case q.Problem != "":
		answer(w, false, q.Problem)
	case q.expired():
		answer(w, false, "the lease has expired")
	default:
		answer(w, true, q.Node+" can hold groups")
	}
}

// group handles GET /holds/GROUP.
func (h *health) group(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("group")
	q := h.current()
	switch state, held := q.Holds[name]; {
	case q.err != nil:
		answer(w, false, "vipd is not responding: "+q.err.Error())
	case !held || q.expired():
		answer(w, false, fmt.Sprintf("%s does not hold %s", q.Node, name))
	case state != api.GroupServing: // a load balancer reaches the host by the host's own address
		answer(w, true, fmt.Sprintf("%s holds %s, but its state is %s", q.Node, name, state))
	default:
		answer(w, true, fmt.Sprintf("%s holds %s", q.Node, name))
	}
}

func answer(w http.ResponseWriter, ok bool, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintln(w, text)
}
