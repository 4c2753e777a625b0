package promise

import (
	"fmt"
	"net/netip"
	"testing"
)

// This measures the steady state: a client holds 1000 addresses and only renews them.
func BenchmarkThousandAddressesAtRest(b *testing.B) {
	now := Instant(1).Add(lan.PromiseDuration(lan.Lease))
	m := NewClient(7, 0, lan)
	voters, voted := VotersCommitted{Index: 1}, map[string]*Voter{}
	for i := range 3 {
		name := fmt.Sprint("n", i)
		voters.Names, voted[name] = append(voters.Names, name), NewVoter(name, 1, 1, lan, lan.Lease)
	}
	for _, v := range voted {
		v.Step(now, Batch[VoterEvent]{voters, Tick{}})
	}
	// renew exchanges messages between the client and the voters until none is left.
	renew := func(ev ClientEvent) {
		for queue := []ClientEvent{ev}; len(queue) > 0; queue = queue[1:] {
			for _, action := range m.Step(now, queue[0]) {
				if ask, ok := action.(SendRequest); ok {
					for _, answer := range voted[ask.To].Step(now, ask.Request) {
						if a, ok := answer.(RenewResponse); ok {
							queue = append(queue, a)
						}
					}
				}
			}
		}
	}
	renew(voters)
	for i := range 1000 {
		renew(Want{Address: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Generation: 1})
	}
	if len(voted["n0"].owners) != 1000 || m.deadline == 0 {
		b.Fatal("the member does not hold all addresses")
	}
	b.Run("interval", func(b *testing.B) { // a Tick and three Answers; three Asks
		for b.Loop() {
			now = now.Add(lan.Renew)
			renew(Tick{})
		}
	})
	b.Run("member", func(b *testing.B) {
		for b.Loop() {
			m.Step(now, Tick{})
		}
	})
	b.Run("voter", func(b *testing.B) {
		v := voted["n0"]
		s := v.sessions[7]
		ask := RenewRequest{LeaseID: 7, Session: s.number, Number: s.lastRequest, Lease: lan.Lease, ConfigIndex: 1, GrantsAcked: s.grantsAcked}
		for b.Loop() {
			ask.Number++
			v.Step(now, ask)
		}
	})
}

// A voter that was partitioned hears again from a hundred clients. Each of a thousand addresses has five claimants.
func BenchmarkVoterComesBack(b *testing.B) {
	const members, addresses, inLine = 100, 1000, 5
	claims := map[LeaseID][]Claim{}
	for i := range addresses * inLine {
		run := LeaseID(1 + i%members)
		claims[run] = append(claims[run], Claim{Address: netip.AddrFrom4([4]byte{10, 0, byte(i / inLine >> 8), byte(i / inLine)}), Number: 1, Generation: 1, Rank: i % inLine})
	}
	now := Instant(1).Add(lan.PromiseDuration(lan.Lease))
	for b.Loop() {
		v := NewVoter("n0", 1, 1, lan, lan.Lease)
		v.Step(now, Tick{})
		for run := range claims {
			v.Step(now, RenewRequest{LeaseID: run, Number: 1})
		}
		for run, list := range claims {
			v.Step(now, RenewRequest{LeaseID: run, Session: v.sessions[run].number, Number: 2, Lease: lan.Lease, Claims: Changes[Claim]{Upto: 1, List: list}})
		}
		if len(v.owners) != addresses {
			b.Fatal("the voter does not promise all addresses")
		}
	}
}
