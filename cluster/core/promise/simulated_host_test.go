package promise

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// host is a machine of a simulated cluster, with its clock, kernel and disk, and a process with a client and a voter.
type host struct {
	w        *cluster
	id       int
	name     string
	booted   time.Duration // the true time at which its clock showed zero
	rate     float64       // of its clock
	latency  time.Duration // the extra delay of its datagrams, in both directions
	unfenced bool          // it has no fence, so its process must neither hang nor die
	paused   bool          // it serves nothing, whatever its state says

	// The state that outlives a process.
	disk       disk
	saved      *VoterState  // lost in a reboot
	handedOver *ClientState // the lease that the next process resumes, or nil

	// The fence.
	open  map[netip.Addr]bool
	until uptime.Instant

	// The process.
	client *Client
	voter  *Voter
	epoch  int // changes whenever a process starts or dies
	up     bool
	hung   bool
	inbox  []func() // the events that have arrived during a hang
	timer  time.Duration

	// Messages that have arrived, and that the process will handle in one batch.
	requests  Batch[VoterEvent]
	responses Batch[ClientEvent]
}

type disk struct {
	maxLease    time.Duration
	configured  uint64
	voters      VotersCommitted
	assignments map[netip.Addr]assignment
}

func (h *host) String() string { return h.name }

// clock reads the machine's own clock.
func (h *host) clock() uptime.Instant { return 1 + uptime.Instant(float64(h.w.now-h.booted)*h.rate) }

// serves reports whether the host serves an address. Its kernel shuts the fence as late as it is allowed to.
func (h *host) serves(x netip.Addr) bool {
	return h.open[x] && !h.paused && (h.unfenced || h.clock() < h.until+uptime.Instant(kernelLate))
}

// boot starts the machine, and the process on it.
func (h *host) boot() {
	h.booted = h.w.now - h.w.upTo(time.Hour)
	h.saved = nil
	h.handedOver = nil
	h.start(0)
}

// start starts a process. It either removes the addresses and declares its predecessor dead, or adopts them.
func (h *host) start(previous LeaseID) {
	if h.handedOver != nil {
		h.client = ResumeClient(h.w.timing, *h.handedOver)
		h.client.Keep(func(x netip.Addr) bool { return h.open[x] })
		h.handedOver = nil
	} else {
		h.client = NewClient(LeaseID(h.w.Uint64()), previous, h.w.timing)
		h.open = map[netip.Addr]bool{}
		h.until = 0
	}
	h.up = true
	h.hung = false
	h.inbox = nil
	h.timer = 0
	h.requests = nil
	h.responses = nil
	h.epoch++
	if h.saved != nil {
		h.voter = ResumeVoter(h.name, h.clock(), *h.saved)
	} else {
		h.voter = NewVoter(h.name, h.clock(), h.w.Uint64()>>1, h.w.timing, h.disk.maxLease)
	}
	h.stepVoter(TimingChanged{h.w.timing})
	h.stepVoter(LogConfigured{h.disk.configured})
	h.stepVoter(h.disk.voters)
	h.stepClient(h.disk.voters)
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

// exitForRestart ends the process and lets the next one resume its lease.
func (h *host) exitForRestart() {
	h.handedOver = new(h.client.State())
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
	h.stepClient(Tick{})
	h.stepVoter(Tick{})
}

// setTimer wakes the process at its next deadline.
func (h *host) setTimer() {
	at := h.client.Deadline()
	if d, ok := h.voter.Deadline(); ok {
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
	l := h.disk.assignments[x]
	if l.generation == 0 {
		return
	}
	rank, wait := slices.Index(l.order, h.id), time.Duration(0)
	if rank != Chosen {
		wait = h.w.timing.Lease
	}
	h.later(wait, func() {
		if h.disk.assignments[x].generation == l.generation {
			h.stepClient(Want{Address: x, Generation: l.generation, Rank: rank})
		}
	})
}

// configure writes a voter configuration into the log that is not committed yet.
func (h *host) configure(index uint64) {
	if index > h.disk.configured {
		h.disk.configured = index
		if h.up {
			h.stepVoter(LogConfigured{index})
		}
	}
}

// commit tells the host that a voter configuration is committed.
func (h *host) commit(v VotersCommitted) {
	if v.Index > h.disk.voters.Index {
		h.disk.voters, h.disk.configured = v, max(h.disk.configured, v.Index)
		h.do(func() { h.stepVoter(v); h.stepClient(v) })
	}
}

// setTiming tells the host the cluster's timing.
func (h *host) setTiming(t Timing) {
	h.do(func() {
		h.stepVoter(TimingChanged{t})
		h.stepClient(TimingChanged{t})
	})
}

func (h *host) stepClient(ev ClientEvent) {
	h.w.steps++
	perform(h, h.client.Step(h.clock(), ev), h.actAsClient)
	h.setTimer()
}

func (h *host) stepVoter(ev VoterEvent) {
	h.w.steps++
	actions := h.voter.Step(h.clock(), ev)
	if len(actions) > 0 && actions[0] == (Save{}) {
		state := h.voter.State()
		perform(h, actions[:1], func(VoterAction) { h.saved = &state })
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

func (h *host) actAsClient(action ClientAction) {
	switch a := action.(type) {
	case Acquire:
		h.w.note("%s: acquires %v", h, a.Address)
		h.w.vacant[a.Address] = a.Vacant
		if !a.Vacant {
			h.use(a.Address)
			return
		}
		h.later(h.w.upTo(ms), func() { // the conflict probe
			if h.client.addresses[a.Address].held {
				h.use(a.Address)
				h.stepClient(Used{[]netip.Addr{a.Address}})
			}
		})
	case SetDeadline:
		h.until = a.At
		for x := range h.open {
			h.w.check(x)
		}
	case Revoke:
		h.w.note("%s: revokes %v", h, a.Address)
		if !h.unfenced {
			delete(h.open, a.Address)
		}
		h.later(h.w.upTo(300*time.Microsecond), func() {
			delete(h.open, a.Address)
			h.stepClient(Removed{a.Address})
		})
	case SendRequest:
		to := h.w.host(a.To)
		h.w.send(h, to, func() {
			to.requests = append(to.requests, a.Request)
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
			h.disk.maxLease = a.Lease
			h.stepVoter(MaxLeaseStored(a))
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
	requests, responses := h.requests, h.responses
	h.requests = nil
	h.responses = nil
	if len(requests) > 0 {
		h.stepVoter(requests)
	}
	if len(responses) > 0 {
		h.do(func() { h.stepClient(responses) })
	}
}

// reply sends a voter's message to a client.
func (h *host) reply(id LeaseID, ev ClientEvent) {
	for _, to := range h.w.hosts {
		if to.client.id == id {
			h.w.send(h, to, func() {
				if to.client.id == id {
					to.responses = append(to.responses, ev)
					to.read()
				}
			})
		}
	}
}
