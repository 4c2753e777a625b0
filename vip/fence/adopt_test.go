package fence

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"vipd/e2e/poll"

	"github.com/google/go-cmp/cmp"
)

// leaveForAdoption opens a fence, holds vips, only guards vips2, and detaches from the fence like a restarting daemon.
func leaveForAdoption(tb testing.TB, l *lab, end int64, extensions int) error {
	tb.Helper()
	f := l.create(tb, Options{})
	check(tb, f.Open(after(waitTimeout)))
	check(tb, f.Pass(vips))
	check(tb, f.Block(vips2))
	for range extensions {
		if err := f.Extend(end); err != nil {
			return err
		}
	}
	f.Detach()
	return nil
}

func (l *lab) adopt(tb testing.TB) (*Fence, error) {
	tb.Helper()
	f, err := Adopt(Options{})
	if err == nil {
		tb.Cleanup(f.Detach)
	}
	return f, err
}

func TestAdoptedFenceStaysOpen(t *testing.T) {
	for _, extensions := range []int{1, 2} { // each of the two timers is the limiter once
		l := newLab(t)
		p := l.prober(t)
		check(t, leaveForAdoption(t, l, after(waitTimeout), extensions))
		wantReplies(t, p, "detached", all(vips...), append(vips, vips2...)...)
		before := droppedBy(t)
		f, err := l.adopt(t)
		check(t, err)
		wantReplies(t, p, "adopted", all(vips...), vips...)
		check(t, f.Extend(after(waitTimeout)))
		check(t, f.Verify())
		wantReplies(t, p, "extended", all(vips...), vips...)
		if dropped := droppedBy(t); dropped != before {
			t.Errorf("the adoption dropped %d packets", dropped-before)
		}
		if rules := nft(t, l.host, "list tables"); strings.Contains(rules, "sample") {
			t.Errorf("Adopt left its sample tables behind:\n%s", rules)
		}
		check(t, f.Shut())
		wantReplies(t, p, "shut", nil, vips...)
	}
}

// droppedBy returns the total number of dropped packets.
func droppedBy(tb testing.TB) uint64 {
	tb.Helper()
	f := newFence(Options{})
	defer f.Detach()
	c, err := f.Counters()
	check(tb, err)
	return c.ARPOut + c.IPv4In + c.IPv4Out + c.IPv6In + c.IPv6Out
}

// The host sends continuously while its fence is detached and adopted many times. No packet may be dropped.
func TestAdoptDropsNothing(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	stop := make(chan struct{})
	sent := make(chan error)
	go func() {
		for {
			select {
			case <-stop:
				sent <- nil
				return
			default:
			}
			if err := l.sendFrom(t, vipV4, peerV4); err != nil {
				sent <- err
				return
			}
		}
	}()
	for range 10 {
		f.Detach()
		next, err := l.adopt(t)
		check(t, err)
		f = next
		check(t, f.Extend(after(waitTimeout)))
	}
	close(stop)
	if err := <-sent; err != nil {
		t.Errorf("send from a held address: %v", err)
	}
	if dropped := droppedBy(t); dropped != 0 {
		t.Errorf("%d packets were dropped", dropped)
	}
}

func TestAdoptionKeepsTheDeadline(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	var f *Fence
	inTime(t, 250*time.Millisecond, func(end int64) (err error) {
		if err = leaveForAdoption(t, l, end, 1); err == nil {
			f, err = l.adopt(t)
		}
		return err
	})
	poll.Until(t, "the fence shuts by itself", func() bool { return len(p.replies(vips...)) == 0 })
	if err := f.Extend(after(waitTimeout)); !errors.Is(err, ErrShut) {
		t.Errorf("Extend after the end: %v, want ErrShut", err)
	}
	wantReplies(t, p, "after the end", nil, vips...)
}

func TestAdoptionIsRefused(t *testing.T) {
	for name, tt := range map[string]struct {
		tamper func(*testing.T, *lab)
		want   error
	}{
		"shut": {func(t *testing.T, l *lab) {
			f, err := l.adopt(t)
			check(t, err)
			check(t, f.Shut())
			f.Detach()
		}, ErrShut},
		"expired": {func(t *testing.T, l *lab) {
			inTime(t, 50*time.Millisecond, func(end int64) error { return leaveForAdoption(t, l, end, 1) })
			p := l.prober(t)
			poll.Until(t, "the fence shuts by itself", func() bool { return len(p.replies(vips...)) == 0 })
		}, ErrShut},
		"no tables": {func(t *testing.T, l *lab) { nft(t, l.host, "flush ruleset") }, ErrGone},
		"a rule was added": {func(t *testing.T, l *lab) {
			nft(t, l.host, "add rule inet vipd input_before_nat accept")
		}, ErrGone},
		"one table is shut": {func(t *testing.T, l *lab) {
			nft(t, l.host, "flush set arp vipd lease")
		}, ErrShut},
		"one timer has expired": {func(t *testing.T, l *lab) {
			nft(t, l.host, "delete element inet vipd lease { 1 }")
		}, ErrShut},
		"tables that disagree": {func(t *testing.T, l *lab) {
			nft(t, l.host, "delete element arp vipd held { 192.0.2.10 }")
		}, ErrGone},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			check(t, leaveForAdoption(t, l, after(waitTimeout), 1))
			tt.tamper(t, l)
			if _, err := l.adopt(t); !errors.Is(err, tt.want) {
				t.Fatalf("adopt: %v, want %v", err, tt.want)
			}
			f := l.create(t, Options{})
			if addrs := f.Guarded(); len(addrs) > 0 {
				wantReplies(t, l.prober(t), "created instead", nil, addrs...)
			}
		})
	}
}

func TestAdoptReadsTheAddresses(t *testing.T) {
	l := newLab(t)
	check(t, leaveForAdoption(t, l, after(waitTimeout), 1))
	f, err := l.adopt(t)
	check(t, err)
	if diff := cmp.Diff([]string{"[192.0.2.10 192.0.2.11 2001:db8::10 2001:db8::11]", "[192.0.2.10 2001:db8::10]"},
		[]string{fmt.Sprint(f.Guarded()), fmt.Sprint(f.Passing())}); diff != "" {
		t.Errorf("guarded and held addresses (-want +got):\n%s", diff)
	}
}
