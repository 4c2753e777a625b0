package world

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
)

// Timeouts of commands. A join takes longest, because it returns only when the node votes.
const (
	commandTimeout = 3 * time.Second
	joinTimeout    = 30 * time.Second
)

// call sends a request to a host's daemon, like vipctl.
func call[Out any](h *Host, request api.Request[Out]) (Out, error) {
	return callWithin(commandTimeout, h, request)
}

// callWithin is like call, with another timeout.
func callWithin[Out any](timeout time.Duration, h *Host, request api.Request[Out]) (Out, error) {
	var none Out
	w := h.world
	p := h.running()
	if p == nil || !p.beginRequest() {
		return none, fmt.Errorf("no daemon is running on %s", h.Name)
	}
	defer p.requests.Done()
	ctx, cancel := context.WithTimeout(p.serving, timeout)
	defer cancel()
	if _, isStatus := any(request).(api.StatusRequest); isStatus {
		return api.Call(ctx, p.node, request) // scenarios poll the status, which would flood the journal
	}

	text, _ := json.Marshal(request) // The verbs of package fmt would print pointers, which differ between runs.
	w.note("vipctl on %s: %T%.200s", h.Name, request, text)
	result, err := api.Call(ctx, p.node, request)
	w.mu.Lock()
	dead := p.dead
	w.mu.Unlock()
	if dead {
		return none, errKilled
	}
	if err != nil {
		w.note("vipctl on %s: %T returns %v", h.Name, request, err)
		return result, err
	}
	recordOrder(h, request)
	return result, nil
}

// try sends a request to a host's daemon, and reports whether it succeeded.
func try[Out any](h *Host, request api.Request[Out]) bool {
	_, err := call(h, request)
	return err == nil
}

// mustCall sends a request to a host's daemon, and fails the scenario unless it succeeds within settleTimeout.
func mustCall[Out any](h *Host, request api.Request[Out]) Out {
	result, err := callWithin(settleTimeout, h, request)
	if err != nil {
		h.world.Fail("%T on %s: %v", request, h.Name, err)
	}
	return result
}

// Move moves a group to a host.
func (w *World) Move(group string, to *Host) {
	mustCall(to, api.MoveRequest{Group: group, Node: to.Name})
}

// Reinstall removes a host from the cluster, and joins it again with the same name and an empty disk. The operator
// works on the host at.
func (w *World) Reinstall(h, at *Host) {
	h.Wipe()
	mustCall(at, api.RemoveRequest{Node: h.Name, Force: true})
	token := w.token(at)
	h.Start()
	w.joinWith(h, token)
}

// token creates a join token on a member.
func (w *World) token(at *Host) string { return mustCall(at, api.TokenRequest{}).Token }

func (w *World) joinWith(h *Host, token string) { mustCall(h, api.JoinRequest{Token: token}) }

// eventsAt returns the history since a time, as a host has it.
func eventsAt(h *Host, since time.Time) (events []*state.Event) {
	_, err := api.Call(context.Background(), h.Node(), api.EventsRequest{Since: since, Each: func(e *state.Event, _ bool) error {
		events = append(events, e)
		return nil
	}})
	if err != nil {
		h.world.Fail("events: %v", err)
	}
	return events
}

// warns reports whether the status on a host has a condition with the given code whose message contains text.
func warns(at *Host, code condition.Code, text string) bool {
	status, err := call(at, api.StatusRequest{})
	return err == nil && slices.ContainsFunc(status.Conditions.Unfolded().WithCode(code), func(c condition.Condition) bool {
		return strings.Contains(c.Message(), text)
	})
}
