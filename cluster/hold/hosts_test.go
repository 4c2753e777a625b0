package hold

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vip"
)

// hosts are some members that all vote, with a network in memory. Each millisecond, datagrams arrive, all at once, and timers fire.
type hosts struct {
	t       testing.TB
	raft    *clustertest.Replica
	members map[string]*memberHost
	sent    []datagram
}

type datagram struct {
	from, to string
	message  promise.Message
}

// memberHost has one keeper after the other.
type memberHost struct {
	*Keeper
	name   string
	clock  *manualClock
	kernel *fakeKernel
	disk   parttest.Ceiling
	memory parttest.Memory
	down   bool           // nobody hears it, and it hears nobody
	dead   bool           // the process; the kernel's fence stays
	lines  []promise.Want // what the reconciler claims in each step
	moved  bool           // the state has another address for it
	late   bool           // the reconciler does nothing

	wakings int // by its timer
}

// network carries a host's datagrams.
type network struct {
	*hosts
	from string
}

func (n network) Send(to string, m promise.Message) { n.sent = append(n.sent, datagram{n.from, to, m}) }
func (network) SendTo([]string, promise.Message)    {}

func newHosts(t testing.TB, names ...string) *hosts {
	s := &hosts{t: t, raft: clustertest.ReplicaOf(clustertest.ClusterOf(t, names...)), members: map[string]*memberHost{}}
	s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{SetProfile: new(state.Fast)}))
	s.raft.View().MaxLease = state.Fast.Lease
	for _, name := range names {
		h := &memberHost{name: name, clock: newClock(), disk: parttest.Ceiling{Longest: state.Fast.Lease}}
		h.clock.now = h.clock.in(time.Duration(len(s.members)) * time.Hour) // each host has a clock of its own
		h.kernel = newKernel(t, h.clock)
		s.members[name] = h
		s.start(name, nil)
	}
	return s
}

// start starts a process on a host. The addresses of the one before are gone, unless they are adopted.
func (s *hosts) start(name string, adopted *Adopted) {
	h, b := s.members[name], parttest.Base(s.raft.View())
	b.Self = state.Identity{Node: name, DataDirID: "i-" + name, Incarnation: "r-" + name, Gossip: name + ":1", Address: name + ":2"}
	if h.moved {
		b.Self.Address = "elsewhere:2"
	}
	h.disk.Opens++
	b.Clock, b.Raft, b.Peers = h.clock, s.raft, network{s, name}
	h.Keeper = NewKeeper(KeeperOptions{
		Base: b, Ceiling: &h.disk, Memory: &h.memory, Boot: "boot", Fence: NewFence(b.Clock, h.kernel, b.Log), Adopted: adopted,
	})
	h.timer, h.running, h.dead = newTimer(), true, false
	h.update(h.observeState)
}

// adopt starts a process that goes on with addresses which the one before left on the host.
func (s *hosts) adopt(name string, former promise.MemberMemory, numbers string, until promise.Instant) {
	a := &Adopted{Member: former}
	for _, ip := range ips(numbers) {
		a.OnHost = append(a.OnHost, vip.Address{Prefix: netip.PrefixFrom(ip, 24)})
	}
	s.start(name, a)
	s.members[name].Fence.Adopt(ips(numbers), until)
}

// lets has a host claim its places in the lines for addresses.
func (s *hosts) lets(name string, line uint64, rank int, numbers string) {
	h := s.members[name]
	for _, ip := range ips(numbers) {
		h.lines = slices.DeleteFunc(h.lines, func(w promise.Want) bool { return w.Address == ip })
		h.lines = append(h.lines, promise.Want{Address: ip, Line: line, Rank: rank})
	}
}

// run lets time pass. It fails the test if two hosts answer for an address at any moment.
func (s *hosts) run(d time.Duration) {
	s.t.Helper()
	for range d / time.Millisecond {
		arriving := s.sent
		s.sent = nil
		for _, name := range slices.Sorted(maps.Keys(s.members)) {
			s.members[name].clock.now = s.members[name].clock.in(time.Millisecond)
		}
		for _, name := range slices.Sorted(maps.Keys(s.members)) {
			to, waiting := s.members[name], []promise.Message(nil)
			for _, m := range arriving {
				if m.to == name && !s.members[m.from].down {
					waiting = append(waiting, m.message)
				}
			}
			if len(waiting) > 0 && !to.down && !to.dead {
				to.Receive(waiting...)
				to.writers.Wait()
			}
		}
		answers := map[netip.Addr]string{}
		for _, name := range slices.Sorted(maps.Keys(s.members)) {
			h := s.members[name]
			if !h.dead {
				h.step()
			}
			for _, ip := range ips(h.kernel.passes()) {
				if answers[ip] != "" {
					s.t.Fatalf("%s and %s answer for %s", answers[ip], name, ip)
				}
				answers[ip] = name
			}
		}
	}
}

// step fires the timer if it is due, and does what the address reconciler does.
func (h *memberHost) step() {
	if !h.clock.now.Before(h.timerAt) {
		h.wakings++
		h.onTimer()
	}
	defer h.writers.Wait()
	if h.late {
		return
	}
	h.Claim(h.lines)
	var want []netip.Addr
	for ip := range h.Fence.Promised() {
		want = append(want, ip)
	}
	if fresh, _ := h.Fence.Pass(want); len(fresh) > 0 {
		h.Free(fresh)
	}
	h.OffHost(want)
}

// holders returns which host answers for which addresses, such as "a: 1 2".
func (s *hosts) holders() string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(s.members)) {
		if passes := s.members[name].kernel.passes(); passes != "" {
			list = append(list, name+": "+passes)
		}
	}
	return strings.Join(list, ", ")
}

func (s *hosts) expect(after string, d time.Duration, want string) {
	s.t.Helper()
	s.run(d)
	clustertest.Diff(s.t, "who answers for what "+after, want, s.holders())
}

// addresses returns those that are promised to a host.
func addresses(h *memberHost) []netip.Addr { return slices.Collect(maps.Keys(h.Fence.Promised())) }
