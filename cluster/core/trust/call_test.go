package trust_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/spec"
)

type message struct {
	Text string `json:"text"`
}

func TestErrorsAcrossACall(t *testing.T) {
	secret := trust.NewSecret()
	var fails error
	address := clustertest.Callee(t, secret,
		trust.HandleCall(func(context.Context, message) (message, error) { return message{}, fails }))
	calls := clustertest.CallerOf(t, secret)
	for code, sentinel := range trust.ErrorCodes {
		fails = fmt.Errorf("do it: %w", sentinel)
		err := calls.Call(t.Context(), address, "echo", message{}, nil)
		if !errors.Is(err, sentinel) || err.Error() != fails.Error() {
			t.Errorf("code %s arrived as %v", code, err)
		}
		for other, not := range trust.ErrorCodes {
			if other != code && errors.Is(err, not) {
				t.Errorf("code %s also matches %s", code, other)
			}
		}
	}
	fails = errors.New("the disk is full")
	err := calls.Call(t.Context(), address, "echo", message{}, nil)
	var callErr *trust.CallError
	if !errors.As(err, &callErr) || err.Error() != fails.Error() || callErr.Unwrap() != nil {
		t.Errorf("an error without a code arrived as %v", err)
	}
}

func TestCallRoundTrip(t *testing.T) {
	secret := trust.NewSecret()
	address := clustertest.Callee(t, secret, trust.HandleCall(func(_ context.Context, q message) (message, error) {
		return message{Text: strings.ToUpper(q.Text)}, nil
	}))
	calls := clustertest.CallerOf(t, secret)
	for range 3 {
		var got message
		clustertest.Check(t, calls.Call(t.Context(), address, "echo", message{Text: "hello"}, &got))
		clustertest.Diff(t, "response", "HELLO", got.Text)
	}
	err := calls.Call(t.Context(), address, "echo", 17, nil)
	if err == nil || !strings.Contains(err.Error(), "read request") {
		t.Errorf("request of the wrong type: %v", err)
	}
}

// A removed node still has the secret and an open connection, so membership is checked for each call.
func TestCallsOfNonMembersAreRefused(t *testing.T) {
	secret, members := trust.NewSecret(), sync.Map{}
	isMember := func(node string) bool {
		_, ok := members.Load(node)
		return ok
	}
	address := clustertest.Callee(t, secret,
		trust.MembersOnly(isMember,
			trust.HandleCall(func(_ context.Context, q message) (message, error) { return q, nil })))
	calls := clustertest.CallerOf(t, secret) // The caller's name is "a".
	members.Store("a", true)
	var got message
	clustertest.Check(t, calls.Call(t.Context(), address, "echo", message{Text: "hello"}, &got))
	clustertest.Diff(t, "response", "hello", got.Text)
	members.Delete("a")
	members.Store("b", true)
	err := calls.Call(t.Context(), address, "echo", message{}, nil)
	if !errors.Is(err, state.ErrUnknownNode) || !strings.Contains(err.Error(), "not a member") {
		t.Errorf("call after the removal: %v", err)
	}
}

// A call without a response may have taken effect, so its error must not look like a refusal.
func TestCallWithoutResponse(t *testing.T) {
	secret := trust.NewSecret()
	address := clustertest.Callee(t, secret,
		http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	var callErr *trust.CallError
	for what, err := range map[string]error{
		"aborted":      clustertest.CallerOf(t, secret).Call(t.Context(), address, "echo", message{}, nil),
		"no server":    clustertest.CallerOf(t, secret).Call(t.Context(), "127.0.0.1:1", "echo", message{}, nil),
		"wrong secret": clustertest.CallerOf(t, trust.NewSecret()).Call(t.Context(), address, "echo", message{}, nil),
	} {
		if err == nil || errors.As(err, &callErr) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Three bytes of JSON can decode to hundreds of bytes, so both sides count the elements first.
func TestCallsWithTooManyElementsAreRejected(t *testing.T) {
	secret := trust.NewSecret()
	many := make([]struct{}, 50_000)
	address := clustertest.Callee(t, secret, trust.HandleCall(func(context.Context, []message) ([]struct{}, error) {
		return many, nil
	}))
	calls := clustertest.CallerOf(t, secret)
	err := calls.Call(t.Context(), address, "echo", many, nil)
	if err == nil || !strings.Contains(err.Error(), "read request: too large") {
		t.Errorf("large request: got %v", err)
	}
	if err := calls.Call(t.Context(), address, "echo", nil, nil); !errors.Is(err, spec.ErrTooLarge) {
		t.Errorf("large response: got %v, want %v", err, spec.ErrTooLarge)
	}
}
