package promise

import (
	"net/netip"
	"testing"
	"time"
)

// A delayed response must not take a client back to an ended session, whose addresses are granted to another client.
func TestDelayedResponseRevivesNoSession(t *testing.T) {
	now := Instant(1)
	names := []string{"v1", "v2", "v3"}
	voters := map[string]*Voter{}
	for i, n := range names {
		voters[n] = NewVoter(n, now, uint64(i+1)*1000, lan, lan.Lease)
	}
	now = now.Add(lan.PromiseDuration(lan.Lease))
	for _, n := range names {
		voters[n].Step(now, LogConfigured{1})
		voters[n].Step(now, Tick{})
	}
	a, r := NewClient(7, 0, lan), NewClient(8, 0, lan)
	member := map[LeaseID]*Client{7: a, 8: r}
	cut := map[string]bool{} // between a and a voter
	open, split := map[LeaseID]bool{}, now
	var fromV2 []RenewResponse // for a, while it is held
	holdAnswers := false
	var step func(m *Client, ev ClientEvent)
	vote := func(name string, ev VoterEvent) {
		for _, action := range voters[name].Step(now, ev) {
			if answer, ok := action.(RenewResponse); ok {
				switch {
				case answer.LeaseID == 7 && name == "v2" && holdAnswers:
					fromV2 = append(fromV2, answer)
				case answer.LeaseID == 7 && cut[name]:
				default:
					step(member[answer.LeaseID], answer)
				}
			}
		}
	}
	step = func(m *Client, ev ClientEvent) {
		for _, action := range m.Step(now, ev) {
			switch x := action.(type) {
			case Acquire:
				open[m.id] = true
			case Revoke:
				open[m.id] = false
				defer step(m, Removed{x.Address})
			case SendRequest:
				if m != a || !cut[x.To] {
					vote(x.To, x.Request)
				}
			}
		}
	}
	pass := func(d time.Duration) {
		for end := now.Add(d); now < end; {
			now = now.Add(time.Millisecond)
			for _, m := range []*Client{a, r} {
				if !now.Before(m.Deadline()) {
					step(m, Tick{})
				}
			}
			for _, n := range names {
				if at, ok := voters[n].Deadline(); ok && !now.Before(at) {
					vote(n, Tick{})
				}
			}
			if open[7] && open[8] {
				t.Fatalf("both answer for the address, %v after the network split", now.Sub(split))
			}
		}
	}
	for rank, m := range []*Client{a, r} {
		step(m, VotersCommitted{1, names})
		step(m, Want{Address: x1, Generation: 1, Rank: rank})
	}
	step(a, Used{[]netip.Addr{x1}})
	pass(time.Second)
	if !open[7] || open[8] {
		t.Fatalf("before: %v", open)
	}

	// A request reaches v2. Its response and a duplicate are delayed, and the following requests are lost.
	holdAnswers = true
	for len(fromV2) == 0 {
		pass(time.Millisecond)
	}
	late := fromV2[0]
	holdAnswers, cut["v2"] = false, true
	copied := RenewRequest{LeaseID: 7, Session: late.Session, Number: late.Number, Lease: lan.Lease, Expiry: late.Expiry, ConfigIndex: 1, GrantsAcked: 1}
	pass(lan.PromiseDuration(lan.Lease) + 5*time.Millisecond) // v2's session with a ends, and v2 promises the address to r

	cut["v2"] = false
	cut["v3"] = true // the last renewal at v3 was some time ago
	holdAnswers = true
	vote("v2", copied) // begins a session
	begun := fromV2[len(fromV2)-1]
	fromV2 = nil
	step(a, begun) // a claims the address in it, and v2 promises it: two answers, which are on their way
	answers := fromV2
	fromV2 = nil
	step(a, late) // back to the former session: v2 ends the new one
	cut["v2"] = true
	split = now
	for _, answer := range answers {
		step(a, answer)
	}
	pass(time.Second)
}
