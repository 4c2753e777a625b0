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
	made := func(id string, once bool) SetToken {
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
		{"made", 0, made("one", true), nil},
		{"made again", 0, made("one", true), nil},
		{"for ever", 0, SetToken{Create: &CreateToken{ID: "x", Hash: "h", TTL: MaxTokenTTL + 1}}, ErrInvalid},
		{"for less than nothing", 0, SetToken{Create: &CreateToken{ID: "x", Hash: "h", TTL: -1}}, ErrInvalid},
		{"another", 0, made("many", false), nil},
		{"used", time.Minute, use("one", "a"), nil},
		{"the same attempt", time.Minute, use("one", "a"), nil},
		{"used twice", time.Minute, use("one", "b"), ErrTokenUsed},
		{"one that nobody made", time.Minute, use("none", "a"), ErrNoToken},
		{"without an attempt", time.Minute, use("many", ""), ErrNoToken},
		{"for many", time.Minute, use("many", "a"), nil},
		{"for many, again", time.Minute, use("many", "b"), nil},
		{"at the last moment", time.Hour - 1, use("many", "c"), nil},
		{"too late", time.Hour, use("many", "d"), ErrTokenExpired},
		{"a third", 0, made("third", false), nil},
		{"used before", 0, use("third", "a"), nil},
		{"revoked", 0, SetToken{Revoke: "third"}, nil},
		{"the same attempt after that", 0, use("third", "a"), ErrNoToken},
		{"a later one", 26 * time.Hour, made("late", true), nil},
		{"what ended a day ago is forgotten", 26 * time.Hour, use("many", "e"), ErrNoToken},
	} {
		if err := apply(step.after, step.do); !errors.Is(err, step.want) {
			t.Errorf("%s: %v, want %v", step.name, err, step.want)
		}
	}
	var told int
	for _, e := range s.History {
		if e.Kind == EventToken {
			told++
		}
	}
	if told != 10 { // 4 made, 5 used, 1 revoked
		t.Errorf("the history has %d token events, want 10", told)
	}

	before := s // which others may be reading
	if err := apply(26*time.Hour, use("late", "a")); err != nil || before.Trust.Tokens[0].Used != 0 {
		t.Errorf("the state before: %+v, %v", before.Trust.Tokens, err)
	}
	var err error
	for i := range maxTokens + 1 { // The used token makes room for one.
		err = apply(26*time.Hour, made(fmt.Sprint(i), true))
	}
	if !errors.Is(err, ErrInvalid) {
		t.Errorf("%d tokens: %v", len(s.Trust.Tokens), err)
	}
}
