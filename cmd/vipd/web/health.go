package web

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"vipd/cluster/api"
	"vipd/vip/clock"
)

// Times of health requests.
const (
	healthTimeout  = 500 * time.Millisecond // for the daemon's answer
	healthInterval = 10 * time.Millisecond  // between two questions to the daemon, however many ask here
)

// health answers load balancers. Requests that arrive at the same time share an answer. The daemon is asked after all of
// them have arrived, because an older answer could name a former holder.
type health struct {
	ask  func(context.Context) (api.Health, error)
	turn chan struct{} // taken while the daemon is asked
	last question
}

type question struct {
	api.Health
	err   error
	asked int64 // when, by the clock of leases
}

func newHealth(ask func(context.Context) (api.Health, error)) *health {
	return &health{ask: ask, turn: make(chan struct{}, 1)}
}

// present returns the daemon's present answer.
func (h *health) present() question {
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

// expired reports whether the answer is no longer valid. The daemon may have been stopped for a while before it was read.
func (q question) expired() bool { return clock.Now() >= q.asked+int64(q.Lease) }

// node answers GET /healthz.
func (h *health) node(w http.ResponseWriter, _ *http.Request) {
	switch q := h.present(); {
	case q.err != nil:
		answer(w, false, "vipd does not answer: "+q.err.Error())
	case q.Problem != "":
		answer(w, false, q.Problem)
	case q.expired():
		answer(w, false, "the lease is over")
	default:
		answer(w, true, q.Node+" can hold groups")
	}
}

// group answers GET /holds/GROUP.
func (h *health) group(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("group")
	q := h.present()
	switch state, held := q.Holds[name]; {
	case q.err != nil:
		answer(w, false, "vipd does not answer: "+q.err.Error())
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
