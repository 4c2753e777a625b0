package promise

import (
	"net/netip"
	"slices"
	"time"
)

// host is a machine of a simulated cluster, with its clock, kernel and disk, and a process with a client and a voter.
type host struct {
	w        *cluster
	id       int
	name     string
	booted   time.Duration // when its clock began
	rate     float64       // of its clock
	slow     time.Duration // how much later its datagrams arrive, in both directions
	unfenced bool          // it has no fence, so its process must neither hang nor die
	paused   bool          // it serves nothing, whatever its state says

	// What the process leaves to the next one.
	disk  disk
	saved *VoterState  // until the next boot
	left  *ClientState // the next process goes on with these promises; nil: it begins anew

	// What the kernel does.
	open  map[netip.Addr]bool
	until Instant

	// The process.
	m     *Client
	v     *Voter
	epoch int // the number of this process
	up    bool
	hung  bool
	inbox []func() // what has happened while it hung
	// What has arrived and is read with the next datagram, all in one step.
	asks    Batch[VoterEvent]
	replies Batch[ClientEvent]
	timer   time.Duration
}

type disk struct {
	longest    time.Duration
	configured uint64
	voters     VotersCommitted
	lines      map[netip.Addr]line
}

func (h *host) String() string { return h.name }

// clock returns what the machine's own clock says.
func (h *host) clock() Instant { return 1 + Instant(float64(h.w.now-h.booted)*h.rate) }

// answers reports whether the host serves an address. Its kernel shuts the fence as late as it is allowed to.
func (h *host) answers(x netip.Addr) bool {
	return h.open[x] && !h.paused && (h.unfenced || h.clock() < h.until+Instant(kernelLate))
}

// boot starts the machine, and the process on it.
func (h *host) boot() {
	h.booted, h.saved, h.left = h.w.now-h.w.upTo(time.Hour), nil, nil
	h.start(0)
}

// start starts a process. It either removes the addresses and declares its predecessor dead, or adopts them.
func (h *host) start(former LeaseID) {
	if h.left != nil {
		h.m = ResumeClient(h.w.timing, *h.left)
		h.m.Keep(func(x netip.Addr) bool { return h.open[x] })
		h.left = nil
	} else {
		h.m = NewClient(LeaseID(h.w.Uint64()), former, h.w.timing)
		h.open, h.until = map[netip.Addr]bool{}, 0
	}
	h.up, h.hung, h.inbox, h.timer, h.asks, h.replies = true, false, nil, 0, nil, nil
	h.epoch++
	if h.saved != nil {
		h.v = ResumeVoter(h.name, h.clock(), *h.saved)
	} else {
		h.v = NewVoter(h.name, h.clock(), h.w.Uint64()>>1, h.w.timing, h.disk.longest)
	}
	h.votes(TimingChanged{h.w.timing})
	h.votes(LogConfigured{h.disk.configured})
	h.votes(h.disk.voters)
	h.member(h.disk.voters)
	for _, x := range h.w.addresses {
		h.claim(x)
	}
}

// kill ends the process. The kernel keeps serving until the fence shuts.
func (h *host) kill() {
	h.w.note("%s: the process dies", h)
	h.up, h.inbox = false, nil
	h.epoch++
	if h.unfenced {
		clear(h.open)
	}
}

// leave ends the process and lets the next one resume its lease.
func (h *host) leave() {
	memory := h.m.State()
	h.left = &memory
	h.kill()
}

// hang keeps the process from doing anything for some time.
func (h *host) hang(d time.Duration) {
	if !h.up || h.hung || h.unfenced {
		return
	}
	h.w.note("%s: the process hangs", h)
	h.hung = true
	epoch := h.epoch
	h.w.after(d, func() {
		if h.epoch == epoch {
			h.wake()
		}
	})
}

// wake continues a hung process. It handles waiting messages before its timer.
func (h *host) wake() {
	h.hung = false
	waiting := h.inbox
	h.inbox = nil
	for _, f := range waiting {
		h.do(f)
	}
	h.do(h.tick)
}

// do runs a function in the process as soon as the process is able to.
func (h *host) do(f func()) {
	switch {
	case !h.up:
	case h.hung:
		h.inbox = append(h.inbox, f)
	default:
		f()
	}
}

// later runs a function in this process after a delay.
func (h *host) later(d time.Duration, f func()) {
	epoch := h.epoch
	h.w.after(d, func() {
		if h.epoch == epoch {
			h.do(f)
		}
	})
}

func (h *host) tick() {
	h.member(Tick{})
	h.votes(Tick{})
}

// setTimer wakes the process at its next deadline.
func (h *host) setTimer() {
	at := h.m.Deadline()
	if d, ok := h.v.Deadline(); ok {
		at = min(at, d)
	}
	wait := max(time.Duration(float64(at-h.clock())/h.rate)+1, 0)
	if h.timer > h.w.now && h.timer <= h.w.now+wait {
		return
	}
	timer := h.w.now + wait
	h.timer = timer
	h.later(wait, func() {
		if h.timer == timer {
			h.timer = 0
			h.tick()
		}
	})
}

// claim claims the host's place in line. Successors wait a little, so that the chosen host acquires the address.
func (h *host) claim(x netip.Addr) {
	l := h.disk.lines[x]
	if l.number == 0 {
		return
	}
	rank, wait := slices.Index(l.order, h.id), time.Duration(0)
	if rank != Chosen {
		wait = h.w.timing.Lease
	}
	h.later(wait, func() {
		if h.disk.lines[x].number == l.number {
			h.member(Want{Address: x, Generation: l.number, Rank: rank})
		}
	})
}

// configure writes a voter configuration into the log that is not committed yet.
func (h *host) configure(index uint64) {
	if index > h.disk.configured {
		h.disk.configured = index
		if h.up {
			h.votes(LogConfigured{index})
		}
	}
}

// commit tells the host that a voter configuration is committed.
func (h *host) commit(v VotersCommitted) {
	if v.Index > h.disk.voters.Index {
		h.disk.voters, h.disk.configured = v, max(h.disk.configured, v.Index)
		h.do(func() { h.votes(v); h.member(v) })
	}
}

// adopt tells the host the cluster's timing.
func (h *host) adopt(t Timing) {
	h.do(func() { h.votes(TimingChanged{t}); h.member(TimingChanged{t}) })
}

func (h *host) member(ev ClientEvent) {
	h.w.steps++
	perform(h, h.m.Step(h.clock(), ev), h.actAsMember)
	h.setTimer()
}

func (h *host) votes(ev VoterEvent) {
	h.w.steps++
	actions := h.v.Step(h.clock(), ev)
	if len(actions) > 0 && actions[0] == (Save{}) {
		memory := h.v.State()
		perform(h, actions[:1], func(VoterAction) { h.saved = &memory })
		actions = actions[1:]
	}
	perform(h, actions, h.actAsVoter)
	h.setTimer()
}

// perform carries out actions in order. The process may hang or die between any two.
func perform[Action any](h *host, actions []Action, act func(Action)) {
	for i, a := range actions {
		if h.w.faulty {
			switch h.w.IntN(1000) {
			case 0:
				h.crash(h.w.upTo(h.w.timing.Lease))
			case 1, 2, 3:
				h.hang(h.w.upTo(2 * h.w.timing.Lease))
			}
		}
		if !h.up || h.hung {
			h.do(func() { perform(h, actions[i:], act) })
			return
		}
		act(a)
	}
}

func (h *host) actAsMember(action ClientAction) {
	switch a := action.(type) {
	case Acquire:
		h.w.note("%s: opens %v", h, a.Address)
		h.w.vacant[a.Address] = a.Vacant
		if !a.Vacant {
			h.use(a.Address)
			return
		}
		h.later(h.w.upTo(ms), func() { // it looks for a host outside the cluster first
			if h.m.addresses[a.Address].held {
				h.use(a.Address)
				h.member(Used{[]netip.Addr{a.Address}})
			}
		})
	case SetDeadline:
		h.until = a.At
		for x := range h.open {
			h.w.check(x)
		}
	case Revoke:
		h.w.note("%s: shuts %v", h, a.Address)
		if !h.unfenced {
			delete(h.open, a.Address)
		}
		h.later(h.w.upTo(300*time.Microsecond), func() {
			delete(h.open, a.Address)
			h.member(Removed{a.Address})
		})
	case SendRequest:
		to := h.w.host(a.To)
		h.w.send(h, to, func() {
			to.asks = append(to.asks, a.Request)
			to.read()
		})
	}
}

func (h *host) use(x netip.Addr) {
	h.open[x] = true
	h.w.check(x)
}

func (h *host) actAsVoter(action VoterAction) {
	switch a := action.(type) {
	case StoreMaxLease:
		h.later(h.w.upTo(20*ms), func() {
			h.disk.longest = a.Lease
			h.votes(MaxLeaseStored(a))
		})
	case RenewResponse:
		h.reply(a.LeaseID, a)
	case SendVoters:
		h.reply(a.To, a.Voters)
	}
}

// read handles the waiting datagrams, sometimes after a delay in which more arrive.
func (h *host) read() {
	if h.w.faulty && h.w.IntN(3) == 0 {
		h.later(h.w.upTo(h.w.timing.Renew/2), h.read)
		return
	}
	asks, answers := h.asks, h.replies
	h.asks, h.replies = nil, nil
	if len(asks) > 0 {
		h.votes(asks)
	}
	if len(answers) > 0 {
		h.do(func() { h.member(answers) })
	}
}

// reply sends a voter's message to a client.
func (h *host) reply(run LeaseID, ev ClientEvent) {
	for _, to := range h.w.hosts {
		if to.m.id == run {
			h.w.send(h, to, func() {
				if to.m.id == run {
					to.replies = append(to.replies, ev)
					to.read()
				}
			})
		}
	}
}
