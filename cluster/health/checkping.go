package health

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"vipd/cluster/machine"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// pingRunner sends echo requests one after another, until enough were answered or too few can be. So a working address
// gets no more requests than the required number of answers.
func pingRunner(p *state.PingCheck, limit time.Duration) runner {
	return func(ctx context.Context) CheckOutcome {
		to, err := netip.ParseAddr(p.Address)
		if err != nil {
			return failed(err)
		}
		e, err := machine.NewEchoes(ctx, to, p.Interface, 0)
		if err != nil {
			return failed(err)
		}
		defer e.Close()
		defer context.AfterFunc(ctx, func() { e.Close() })()
		wait := requestTimeout(limit, p.Count)
		return countAnswers(p.Count, p.Answers, func(turn int) error { return unanswered(e.Ask(turn, wait), wait) })
	}
}

// requestTimeout returns how long each request may wait for its answer, so that the run ends in time.
func requestTimeout(limit time.Duration, requests int) time.Duration {
	return limit * 9 / 10 / time.Duration(requests)
}

// countAnswers sends requests until enough were answered, or too few can be. A failure contains the last error.
func countAnswers(count, wanted int, ask func(turn int) error) CheckOutcome {
	answered := 0
	for turn := range count {
		err := ask(turn)
		if err == nil {
			answered++
		}
		if answered >= wanted {
			return CheckOutcome{OK: true, Text: "it answers"}
		}
		if left := count - turn - 1; answered+left < wanted {
			return CheckOutcome{Text: script.OneLine(fmt.Sprintf("%d of %d requests answered: %v", answered, turn+1, err))}
		}
	}
	return CheckOutcome{}
}
