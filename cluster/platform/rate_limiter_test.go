package platform

import (
	"fmt"
	"testing"
	"time"
)

func TestRateLimiter(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	r := NewRateLimiter(5)
	attempt := func(host string, times int) (allowed int) {
		for range times {
			if r.Admit(host, now) {
				allowed++
			}
		}
		return allowed
	}
	for _, step := range []struct {
		host string
		want int
	}{{"a", 10}, {"a", 0}, {"b", 10}} {
		if got := attempt(step.host, 50); got != step.want {
			t.Errorf("a burst from %s: allowed %d, want %d", step.host, got, step.want)
		}
	}
	now = now.Add(time.Second)
	if got := attempt("a", 50); got != 5 {
		t.Errorf("a burst one second later: allowed %d, want 5", got)
	}
	for i := range 100 {
		if !r.Admit("member", now) {
			t.Fatalf("a member was refused after %d successful attempts", i)
		}
		r.Refund("member", now)
	}
	total := 0
	for i := range 1000 {
		total += attempt(fmt.Sprint("host ", i), 1)
	}
	if total > 100 {
		t.Errorf("a burst from 1000 hosts: allowed %d, want at most 100", total)
	}
	if !r.Admit("member", now) {
		t.Error("the strangers have locked out a member")
	}
	if len(r.sources) > maxSources {
		t.Errorf("tracking %d sources, want at most %d", len(r.sources), maxSources)
	}
}
