package check

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// pingRunner sends ICMP echo requests one after another, and stops as soon as the outcome is certain.
func pingRunner(p *state.PingCheck, timeout time.Duration) runFunc {
	return func(ctx context.Context) outcome {
		to, err := netip.ParseAddr(p.Address)
		if err != nil {
			return failed(err)
		}
		e, err := platform.NewPinger(ctx, to, p.Interface, 0)
		if err != nil {
			return failed(err)
		}
		defer e.Close()
		defer context.AfterFunc(ctx, func() { e.Close() })()
		wait := requestTimeout(timeout, p.Count)
		return countReplies(p.Count, p.Answers, func(seq int) error { return requestError(e.Ping(seq, wait), wait) })
	}
}

// requestTimeout returns how long each request may wait for its reply, so that the run ends within timeout.
func requestTimeout(timeout time.Duration, requests int) time.Duration {
	return timeout * 9 / 10 / time.Duration(requests)
}

// countReplies calls request up to count times, until wanted calls have succeeded or too few are left for that. A
// failed outcome contains the last error.
func countReplies(count, wanted int, request func(seq int) error) outcome {
	replies := 0
	for seq := range count {
		err := request(seq)
		if err == nil {
			replies++
		}
		if replies >= wanted {
			return outcome{OK: true, Text: "got a reply"}
		}
		if left := count - seq - 1; replies+left < wanted {
			return outcome{Text: script.OneLine(fmt.Sprintf("%d of %d requests answered: %v", replies, seq+1, err))}
		}
	}
	return outcome{}
}
