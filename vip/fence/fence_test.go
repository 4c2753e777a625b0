package fence

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/e2e/poll"
	"vipd/vip/clock"
)

func wantReplies(tb testing.TB, p *prober, when string, want []string, addrs ...netip.Addr) {
	tb.Helper()
	if diff := cmp.Diff(want, p.replies(addrs...)); diff != "" {
		tb.Fatalf("%s: replies (-want +got):\n%s", when, diff)
	}
}

func TestOnlyHeldAddressesPassAnOpenFence(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	both := slices.Concat(vips, vips2)
	wantReplies(t, p, "no fence", all(both...), both...)

	f := l.create(t, Options{Guard: vips})
	wantReplies(t, p, "one pair guarded from the start", all(vips2...), both...)
	check(t, f.Guard(both, nil))
	wantReplies(t, p, "both guarded", nil, both...)
	check(t, f.Open(after(waitTimeout)))
	wantReplies(t, p, "open, and nothing held", nil, both...)
	check(t, f.Pass(vips))
	wantReplies(t, p, "one pair held", all(vips...), both...)
	check(t, f.Shut())
	wantReplies(t, p, "shut", nil, both...)

	check(t, f.Block(both))
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(both))
	wantReplies(t, p, "held again", all(both...), both...)
	check(t, f.Block(vips))
	wantReplies(t, p, "one pair blocked", all(vips2...), both...)
	check(t, f.Block(vips))
	check(t, f.Extend(after(waitTimeout)))
	check(t, f.Extend(after(waitTimeout)))
	wantReplies(t, p, "extended twice", all(vips2...), both...)
	check(t, f.Guard(nil, nil))
	wantReplies(t, p, "one pair not guarded any more, the other still held", all(both...), both...)
	check(t, f.Shut())
	wantReplies(t, p, "shut again", all(vips...), both...)
	check(t, f.Block(vips2))
	check(t, f.Guard(nil, nil))
	wantReplies(t, p, "nothing guarded", all(both...), both...)
	check(t, f.Verify())
}

func TestFenceShutsByItself(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Extend(after(waitTimeout)))
	var middle, end int64 // the deadline of the earlier lease must not matter
	inTime(t, 400*time.Millisecond, func(e int64) error {
		end = e
		middle = (clock.Now() + end) / 2
		return f.Open(end)
	})
	check(t, f.Pass(vips))
	poll.Until(t, "fence shuts", func() bool {
		isOver := clock.Now() > end
		if isOver {
			awaitTick(t, end)
		}
		got := p.replies(vips...)
		if len(got) > 0 && isOver {
			t.Fatalf("replies %q after the deadline", got)
		}
		return len(got) == 0
	})
	if early := time.Duration(middle - clock.Now()); early > 0 {
		t.Errorf("shut %v before half of the lease was over", early)
	}
	if err := f.Extend(after(waitTimeout)); !errors.Is(err, ErrShut) {
		t.Errorf("Extend after the lease expired: %v, want ErrShut", err)
	}
	wantReplies(t, p, "after the refused extension", nil, vips...)
	if err := f.Open(after(waitTimeout)); !errors.Is(err, ErrHeld) {
		t.Errorf("Open while addresses are held: %v, want ErrHeld", err)
	}
	wantReplies(t, p, "after the refused Open", nil, vips...)
	check(t, f.Block(vips))
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	wantReplies(t, p, "opened again", all(vips...), vips...)
}
