package promise_test

import (
	"fmt"
	"net/netip"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/uptime"
)

// Two nodes want the same address from a single voter. The second gets it one lease and a margin after the last
// renewal of the first.
func Example() {
	timing := promise.Timing{Renew: 200 * time.Millisecond, Lease: time.Second, Margin: 10 * time.Millisecond}
	voters := promise.VotersCommitted{Index: 1, Names: []string{"voter"}}
	address := netip.MustParseAddr("192.0.2.1")
	start := uptime.Instant(time.Hour)
	now := start

	// The voter booted long ago, so its startup wait is over.
	voter := promise.NewVoter("voter", 0, 1, timing, timing.Lease)
	voter.Step(now, promise.LogConfigured{Index: voters.Index})
	voter.Step(now, voters)

	// The two functions stand in for the network, and deliver every message at once.
	clients := map[promise.LeaseID]*promise.Client{}
	var stepVoter func(promise.VoterEvent)
	stepClient := func(id promise.LeaseID, event promise.ClientEvent) {
		for _, action := range clients[id].Step(now, event) {
			switch action := action.(type) {
			case promise.SendRequest:
				stepVoter(action.Request)
			case promise.Acquire:
				fmt.Printf("%v: node %d may serve %s\n", now.Sub(start), id, action.Address)
			}
		}
	}
	stepVoter = func(event promise.VoterEvent) {
		for _, action := range voter.Step(now, event) {
			if response, ok := action.(promise.RenewResponse); ok && clients[response.LeaseID] != nil {
				stepClient(response.LeaseID, response)
			}
		}
	}

	for i, rank := range []int{promise.Chosen, promise.Chosen + 1} {
		id := promise.LeaseID(i + 1)
		clients[id] = promise.NewClient(id, 0, timing)
		stepClient(id, voters)
		stepClient(id, promise.Want{Address: address, Generation: 1, Rank: rank})
	}

	run := func(duration time.Duration, running ...promise.LeaseID) {
		for end := now.Add(duration); now.Before(end); now = now.Add(10 * time.Millisecond) {
			for _, id := range running {
				stepClient(id, promise.Tick{})
			}
			stepVoter(promise.Tick{})
		}
	}
	run(time.Second, 1, 2)
	delete(clients, 1)
	fmt.Printf("%v: node 1 loses power\n", now.Sub(start))
	run(2*time.Second, 2)
	// Output:
	// 0s: node 1 may serve 192.0.2.1
	// 1s: node 1 loses power
	// 1.82s: node 2 may serve 192.0.2.1
}
