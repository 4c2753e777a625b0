package vrrp_test

import (
	"net/netip"
	"testing"
	"time"

	"vipd/vrrp"

	"pgregory.net/rapid"
)

// segment connects several routers by a link without delay. It performs each router's actions before the next event, so
// that a run is reproducible.
type segment struct {
	t        *rapid.T
	now      time.Time
	machines []*vrrp.Machine
	isolated map[int]bool // neither sends nor receives
}

func (s *segment) step(i int, ev vrrp.Event) {
	for _, a := range s.machines[i].Step(s.now, ev) {
		send, ok := a.(vrrp.SendAdvert)
		if !ok {
			continue
		}
		s.deliver(i, s.machines[i].Adverts(send.Priority)[0])
	}
}

func (s *segment) deliver(from int, advert vrrp.Advert) {
	p := vrrp.Packet{Src: s.machines[from].Config().Source, Dst: advert.Dst, TTL: vrrp.TTL, Payload: advert.Payload}
	for i := range s.machines {
		if i != from && !s.isolated[i] && !s.isolated[from] {
			s.step(i, vrrp.Received{Packet: p})
		}
	}
}

// run advances the time from one timer to the next.
func (s *segment) run(d time.Duration) {
	end := s.now.Add(d)
	for {
		next := -1
		for i, m := range s.machines {
			if due := m.Deadline(); !due.IsZero() && (next < 0 || due.Before(s.machines[next].Deadline())) {
				next = i
			}
		}
		if next < 0 || s.machines[next].Deadline().After(end) {
			s.now = end
			return
		}
		if due := s.machines[next].Deadline(); due.After(s.now) {
			s.now = due
		}
		s.step(next, vrrp.Tick{})
	}
}

func (s *segment) masters() (out []int) {
	for i, m := range s.machines {
		if m.State() == vrrp.Master {
			out = append(out, i)
		}
	}
	return out
}

// highest returns the router that should be master: the one with the highest priority, then the highest address.
func (s *segment) highest() int {
	best := 0
	for i, m := range s.machines {
		b := s.machines[best]
		wins := m.Priority() > b.Priority() ||
			m.Priority() == b.Priority() && b.Config().Source.Less(m.Config().Source)
		if wins {
			best = i
		}
	}
	return best
}

// For all priorities, versions and start times, exactly one router becomes master. It is one with the highest priority,
// also after that router was isolated and reconnected.
func TestOneMaster(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		version := rapid.SampledFrom([]uint8{vrrp.V2, vrrp.V3}).Draw(t, "version")
		s := &segment{t: t, now: epoch, isolated: map[int]bool{}}
		for i := range rapid.IntRange(2, 5).Draw(t, "routers") {
			m := vrrp.NewMachine(vrrp.Config{Version: version, VRID: 1,
				Priority: uint8(rapid.IntRange(1, 255).Draw(t, "priority")), Interval: time.Second,
				Addresses: ips("10.0.0.100"), Source: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})})
			s.machines = append(s.machines, m)
			s.step(i, vrrp.Start{})
			s.run(time.Duration(rapid.IntRange(0, 10_000).Draw(t, "pause")) * time.Millisecond)
		}
		settle := 10 * time.Second // more than two down intervals
		s.run(settle)
		s.checkOneMaster(t, "after the start")

		best := s.masters()[0]
		s.isolated[best] = true
		s.run(settle)
		if got := len(s.masters()); got != 2 {
			t.Fatalf("%d masters while the master is isolated, want 2", got)
		}
		s.isolated[best] = false
		s.run(settle)
		s.checkOneMaster(t, "after reconnecting")
	})
}

func (s *segment) checkOneMaster(t *rapid.T, when string) {
	masters := s.masters()
	if len(masters) != 1 {
		t.Fatalf("%s: masters = %v, want exactly one", when, masters)
	}
	got := s.machines[masters[0]]
	want := s.machines[s.highest()]
	if got.Priority() != want.Priority() {
		t.Fatalf("%s: master has priority %d, the highest is %d", when, got.Priority(), want.Priority())
	}
}
