package announce

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func target(ip string) Target { return Target{Addr: netip.MustParseAddr(ip), Interface: "eth0"} }

// drain executes everything that is due at a time and returns it as "address/round".
func drain(s *schedule, at time.Duration) []string {
	var out []string
	for e, _ := s.next(noon.Add(at)); e != nil; e, _ = s.next(noon.Add(at)) {
		out = append(out, fmt.Sprintf("%s/%d", e.target.Addr, e.round))
		s.done(e, noon.Add(at))
	}
	return out
}

func expectDue(t *testing.T, s *schedule, at time.Duration, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, drain(s, at)); diff != "" {
		t.Errorf("due at %v (-want +got):\n%s", at, diff)
	}
}

func TestRoundsComeWhenDueAndInOrder(t *testing.T) {
	s := newSchedule([]time.Duration{100 * time.Millisecond, time.Second})
	s.add(noon, []Target{target("10.0.0.9"), target("fd00::1"), target("10.0.0.1")})
	expectDue(t, s, -1)
	expectDue(t, s, 0, "10.0.0.9/0", "fd00::1/0", "10.0.0.1/0")
	expectDue(t, s, 100*time.Millisecond-1)
	expectDue(t, s, 100*time.Millisecond, "10.0.0.9/1", "fd00::1/1", "10.0.0.1/1")
	expectDue(t, s, time.Second-1)
	if e, wait := s.next(noon); e != nil || wait != time.Second {
		t.Errorf("next() waits %v, want 1s", wait)
	}
	expectDue(t, s, time.Second, "10.0.0.9/2", "fd00::1/2", "10.0.0.1/2")
}

// After its repeats, an address is refreshed every few seconds, but the cluster as a whole sends at most ten per
// second.
func TestRefresh(t *testing.T) {
	for _, tt := range []struct {
		addresses, groups int
		interval          time.Duration
	}{{1, 1, 5 * time.Second}, {20, 50, 5 * time.Second}, {500, 1, 50 * time.Second}, {10, 1000, 100 * time.Second}} {
		t.Run(fmt.Sprint(tt.addresses), func(t *testing.T) {
			s := newSchedule(nil)
			s.groups = tt.groups
			var targets []Target
			for ip := netip.MustParseAddr("10.0.0.1"); len(targets) < tt.addresses; ip = ip.Next() {
				targets = append(targets, Target{Addr: ip})
			}
			s.add(noon, targets)
			drain(s, 0)
			last := map[string]time.Duration{}
			for at := time.Duration(0); at < 4*tt.interval; at += refreshSpacing {
				list := drain(s, at)
				if len(list) > refreshBatch {
					t.Fatalf("%d refreshes at %v, want at most %d", len(list), at, refreshBatch)
				}
				for _, text := range list {
					ip, _, _ := strings.Cut(text, "/")
					if interval := at - last[ip]; last[ip] != 0 && interval != tt.interval {
						t.Fatalf("%s is announced again after %v, want %v", ip, interval, tt.interval)
					}
					last[ip] = at
				}
			}
			if len(last) != tt.addresses {
				t.Errorf("%d addresses were refreshed, want %d", len(last), tt.addresses)
			}
		})
	}
}

func TestStoppedIsNeverDue(t *testing.T) {
	s := newSchedule([]time.Duration{time.Second})
	s.add(noon, []Target{target("10.0.0.1"), target("10.0.0.2")})
	s.stop(target("10.0.0.1").Addr)
	s.stop(target("10.0.0.3").Addr)
	expectDue(t, s, time.Hour, "10.0.0.2/0", "10.0.0.2/1")
}

func TestAddingAgainRestartsTheRepeats(t *testing.T) {
	s := newSchedule([]time.Duration{time.Second})
	s.add(noon, []Target{target("10.0.0.1")})
	expectDue(t, s, 0, "10.0.0.1/0")
	s.add(noon.Add(500*time.Millisecond), []Target{target("10.0.0.1")})
	expectDue(t, s, time.Second, "10.0.0.1/0")
	expectDue(t, s, 1500*time.Millisecond, "10.0.0.1/1")
}

func TestRetriesAreLimited(t *testing.T) {
	s := newSchedule([]time.Duration{time.Hour})
	e := s.add(noon, []Target{target("10.0.0.1")})[0]
	now := noon
	for range maxRetries {
		if !s.retry(e, now) {
			t.Fatalf("retry() = false after %v", now.Sub(noon))
		}
		if early, _ := s.next(now.Add(retryAfter - 1)); early != nil {
			t.Fatal("retried too early")
		}
		now = now.Add(retryAfter)
		if due, _ := s.next(now); due != e {
			t.Fatal("not due for a retry")
		}
	}
	if s.retry(e, now) {
		t.Error("retry() = true after maxRetries")
	}
	expectDue(t, s, time.Hour-1)
	expectDue(t, s, time.Hour, "10.0.0.1/1")
}

// TestScheduleMatchesModel compares the schedule with a plain list.
func TestScheduleMatchesModel(t *testing.T) {
	repeats := []time.Duration{3, 7}
	rapid.Check(t, func(t *rapid.T) {
		type pending struct {
			ip    netip.Addr
			round int
			due   time.Duration
		}
		s := newSchedule(repeats)
		var list []pending
		forget := func(ip netip.Addr) {
			var rest []pending
			for _, c := range list {
				if c.ip != ip {
					rest = append(rest, c)
				}
			}
			list = rest
		}
		clock := time.Duration(0)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			ip := netip.AddrFrom4([4]byte{10, 0, 0, rapid.Byte().Draw(t, "ip") % 5})
			switch rapid.IntRange(0, 2).Draw(t, "what") {
			case 0:
				forget(ip)
				s.add(noon.Add(clock), []Target{{Addr: ip}})
				for round, after := range append([]time.Duration{0}, repeats...) {
					list = append(list, pending{ip, round, clock + after})
				}
			case 1:
				forget(ip)
				s.stop(ip)
			case 2:
				clock += time.Duration(rapid.IntRange(0, 5).Draw(t, "later"))
				want := map[string]int{}
				got := map[string]int{}
				var rest []pending
				for _, c := range list {
					if c.due <= clock {
						want[fmt.Sprintf("%s/%d", c.ip, c.round)]++
					} else {
						rest = append(rest, c)
					}
				}
				list = rest
				for _, text := range drain(s, clock) {
					got[text]++
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Fatalf("due at %v (-want +got):\n%s", clock, diff)
				}
			}
		}
	})
}

// A link-local address is announced on every link that has it. Any other address is announced only on its latest link.
func TestSeveralLinks(t *testing.T) {
	for address, want := range map[string]int{"fe80::1": 2, "fd00::1": 1} {
		ip := netip.MustParseAddr(address)
		s := newSchedule(nil)
		s.add(time.Time{}, []Target{{ip, "eth0"}, {ip, "eth1"}})
		s.add(time.Time{}, []Target{{ip, "eth1"}})
		if len(s.queue) != want {
			t.Errorf("%s is announced %d times, want %d", address, len(s.queue), want)
		}
		s.stop(ip)
		if len(s.queue)+len(s.entries) > 0 {
			t.Errorf("%s is still announced", address)
		}
	}
}
