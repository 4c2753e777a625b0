package state

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// A token is valid until it expires, is used up, or is revoked. A repeated attempt does not count as another use.
func TestTokens(t *testing.T) {
	begin := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := oneNode(t)
	apply := func(after time.Duration, c SetToken) error {
		next, result := s.Apply(s.Index+1, Command{At: begin.Add(after), By: "0:eve@n1", SetToken: &c})
		s = next
		return result.Err
	}
	create := func(id string, once bool) SetToken {
		return SetToken{Create: &CreateToken{ID: id, Hash: "h-" + id, TTL: time.Hour, Once: once}}
	}
	use := func(id, attempt string) SetToken {
		return SetToken{Use: &UseToken{Hash: "h-" + id, Attempt: attempt, Node: "n2"}}
	}
	for _, step := range []struct {
		name  string
		after time.Duration
		do    SetToken
		want  error
	}{
		{"create a single-use token", 0, create("one", true), nil},
		{"retry the creation", 0, create("one", true), nil},
		{"TTL too long", 0, SetToken{Create: &CreateToken{ID: "x", Hash: "h", TTL: MaxTokenTTL + 1}}, ErrInvalid},
		{"negative TTL", 0, SetToken{Create: &CreateToken{ID: "x", Hash: "h", TTL: -1}}, ErrInvalid},
		{"create a reusable token", 0, create("many", false), nil},
		{"use", time.Minute, use("one", "a"), nil},
		{"retry the same attempt", time.Minute, use("one", "a"), nil},
		{"use a second time", time.Minute, use("one", "b"), ErrTokenUsed},
		{"use an unknown token", time.Minute, use("none", "a"), ErrNoToken},
		{"use without an attempt ID", time.Minute, use("many", ""), ErrNoToken},
		{"use the reusable token", time.Minute, use("many", "a"), nil},
		{"use the reusable token again", time.Minute, use("many", "b"), nil},
		{"use just before expiry", time.Hour - 1, use("many", "c"), nil},
		{"use at expiry", time.Hour, use("many", "d"), ErrTokenExpired},
		{"retry the same attempt at expiry", time.Hour, use("one", "a"), ErrTokenExpired},
		{"create a third token", 0, create("third", false), nil},
		{"use before revocation", 0, use("third", "a"), nil},
		{"revoke", 0, SetToken{Revoke: "third"}, nil},
		{"retry after revocation", 0, use("third", "a"), ErrNoToken},
		{"create a token a day later", 26 * time.Hour, create("late", true), nil},
		{"use a token that expired a day ago", 26 * time.Hour, use("many", "e"), ErrNoToken},
	} {
		if err := apply(step.after, step.do); !errors.Is(err, step.want) {
			t.Errorf("%s: %v, want %v", step.name, err, step.want)
		}
	}
	var events int
	for _, e := range s.History {
		if e.Kind == EventToken {
			events++
		}
	}
	if events != 10 { // 4 created, 5 used, 1 revoked
		t.Errorf("the history has %d token events, want 10", events)
	}

	before := s // Other goroutines may still be reading it.
	if err := apply(26*time.Hour, use("late", "a")); err != nil || before.Trust.Tokens[0].Used != 0 {
		t.Errorf("the previous state was modified: %+v, %v", before.Trust.Tokens, err)
	}
	var err error
	for i := range maxTokens + 1 { // The used token makes room for one.
		err = apply(26*time.Hour, create(fmt.Sprint(i), true))
	}
	if !errors.Is(err, ErrInvalid) {
		t.Errorf("%d tokens: %v", len(s.Trust.Tokens), err)
	}
}
