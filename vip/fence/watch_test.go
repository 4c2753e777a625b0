package fence

import (
	"context"
	"testing"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

func TestWatcher(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{})
	ctx, cancel := context.WithCancel(context.Background())
	changed := make(chan struct{}, 100)
	ended := make(chan error, 1)
	go func() {
		check(t, nstest.Join(l.host))
		ended <- Watch(ctx, func() { changed <- struct{}{} })
	}()
	<-changed // the initial call

	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	for range 10 {
		check(t, f.Extend(after(waitTimeout)))
		check(t, f.Block(vips))
		check(t, f.Pass(vips))
	}
	nft(t, l.host, "add table inet first")
	nft(t, l.host, "add table inet second")
	poll.Until(t, "changes by other programs are reported", func() bool { return len(changed) > 1 })
	if n := len(changed); n > 2 {
		t.Errorf("the daemon's own changes were reported %d times", n-2)
	}
	for len(changed) > 0 {
		<-changed
	}
	wantReported := func(input string) {
		t.Helper()
		nft(t, l.host, input)
		poll.Until(t, input+" is reported", func() bool { return len(changed) > 0 })
		for len(changed) > 0 {
			<-changed
		}
	}
	wantReported("add table inet vipd-like; add set inet vipd-like guarded4 { type ipv4_addr; }")
	nft(t, l.host, "add element inet vipd-like guarded4 { 192.0.2.1 }")
	nft(t, l.host, "flush set inet vipd-like guarded4")
	if n := len(changed); n > 0 {
		t.Errorf("changes of elements in another table were reported %d times", n)
	}
	for _, input := range []string{"add table inet other", "flush chain inet vipd input_before_nat",
		"flush set inet vipd guarded4", "flush set inet vipd held6", "flush set arp vipd guarded", "flush ruleset"} {
		wantReported(input)
	}
	cancel()
	check(t, <-ended)
}
