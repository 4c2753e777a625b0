package promise

import (
	"net/netip"
	"testing"

	"vipd/cluster/uptime"
)

// BenchmarkRenewThousandAddresses measures the steady state, in which a client only renews its addresses.
func BenchmarkRenewThousandAddresses(b *testing.B) {
	now := uptime.Instant(1).Add(fast.PromiseDuration(fast.Lease))
	client := NewClient(7, 0, fast)
	config := VotersCommitted{Index: 1, Names: []string{"n0", "n1", "n2"}}
	voters := map[string]*Voter{}
	for _, name := range config.Names {
		voters[name] = NewVoter(name, 1, 1, fast, fast.Lease)
		voters[name].Step(now, Batch[VoterEvent]{config, Tick{}})
	}
	step := func(event ClientEvent) { exchange(now, client, voters["n0"], event, voters["n1"], voters["n2"]) }
	step(config)
	for i := range 1000 {
		step(Want{Address: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Generation: 1})
	}
	if len(voters["n0"].owners) != 1000 || client.deadline == 0 {
		b.Fatal("the client does not hold all addresses")
	}
	b.Run("interval", func(b *testing.B) { // one tick, three requests and three responses
		for b.Loop() {
			now = now.Add(fast.Renew)
			step(Tick{})
		}
	})
	b.Run("client", func(b *testing.B) {
		for b.Loop() {
			client.Step(now, Tick{})
		}
	})
	b.Run("voter", func(b *testing.B) {
		v := voters["n0"]
		s := v.sessions[7]
		request := RenewRequest{
			LeaseID: 7, Session: s.number, Number: s.lastRequest, Lease: fast.Lease, ConfigIndex: 1,
			GrantsAcked: s.grantsAcked,
		}
		for b.Loop() {
			request.Number++
			v.Step(now, request)
		}
	})
}

// BenchmarkVoterAfterPartition measures a voter that receives the claims of a hundred clients at once. Each of a
// thousand addresses has five claimants.
func BenchmarkVoterAfterPartition(b *testing.B) {
	const clients, addresses, claimants = 100, 1000, 5
	claims := map[LeaseID][]Claim{}
	for i := range addresses * claimants {
		id := LeaseID(1 + i%clients)
		ip := netip.AddrFrom4([4]byte{10, 0, byte(i / claimants >> 8), byte(i / claimants)})
		claims[id] = append(claims[id], Claim{Address: ip, Number: 1, Generation: 1, Rank: i % claimants})
	}
	now := uptime.Instant(1).Add(fast.PromiseDuration(fast.Lease))
	for b.Loop() {
		v := NewVoter("n0", 1, 1, fast, fast.Lease)
		v.Step(now, Tick{})
		for id := range claims {
			v.Step(now, RenewRequest{LeaseID: id, Number: 1})
		}
		for id, list := range claims {
			v.Step(now, RenewRequest{
				LeaseID: id, Session: v.sessions[id].number, Number: 2, Lease: fast.Lease,
				Claims: Changes[Claim]{Upto: 1, List: list},
			})
		}
		if len(v.owners) != addresses {
			b.Fatal("the voter does not grant all addresses")
		}
	}
}
