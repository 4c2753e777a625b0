package hold

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/storage"
)

// Ceiling stores the longest lease that this voter promises, see storage.Ceiling.
type Ceiling interface {
	Set(time.Duration) error
	Lease() time.Duration
	Answered() storage.Answered
	SetAnswered(storage.Answered)
	Opened() uint64
}

// Keeper runs this member's [promise.Member] and this voter's [promise.Voter]. The goroutine that has an event (the timer's, or
// the one that reads datagrams) steps the machines itself, one at a time. To wake another goroutine for each datagram would
// cost more than the step. Only writes to disk have goroutines of their own, because a disk may hang and the promises must
// continue.
type Keeper struct {
	KeeperOptions
	Changed    loop.Topic    // a majority of the voters does not answer any more, or does again
	wake       chan struct{} // the state changed
	writers    sync.WaitGroup
	timerFired instant // when the timer last fired
	memory     memoryFile
	started    promise.Instant // this process

	stepMu  loop.Mutex // guards the fields below, up to inTouch
	running bool       // Run has begun and not ended
	// now is when the present step began. What it handles had arrived by then, so no voter keeps a promise for too short a time.
	now        promise.Instant
	member     *promise.Member
	voter      *promise.Voter    // nil: see startVoter
	silentFrom promise.Instant   // the voter promises nothing for a lease from then on: the start, or the end of a suspension
	toSelf     []promise.Message // messages of this node to itself
	timer      machine.Timer     // while running
	suspended  *machine.Suspensions
	timerAt    promise.Instant // when it fires
	names      map[promise.Run]string
	metAt      map[string]promise.Instant // by member: since when it has asked without a long pause
	leaving    []netip.Addr               // revoked addresses that the host may still answer for
	caughtUp   bool                       // the view has everything that the log had at the start
	fenceSetAt promise.Instant            // when the fence's timer was last set again
	named      bool                       // the state has named this process as this node's
	inTouch    bool                       // a majority of the voters answered in the last step
	countsBy   uint64                     // the voters in the last step, by their log index
	byFormer   promise.Instant            // until when a majority of the voters before these had answered
	contact    contact
	asksBy     promise.Timing // what the member was told last

	backedUntil instant     // until when a majority of the voters answers
	regained    instant     // see Regained
	settled     atomic.Bool // the voters know all that this member claims and gave back
	voterSince  instant     // 0: this node does not vote
	replaced    atomic.Bool // the state named another process after this one

	mu sync.Mutex
	// heardAt has, by member, when it last asked this voter. If it will ask only after some time again, that time is added.
	heardAt  map[string]promise.Instant
	heardRun map[string]promise.Run // by member: the process that asked then
	// askedFor has, by member, the lease that it asked for last.
	askedFor map[string]time.Duration
	// extendUntil is the end of the extended lease that a restart-hold asks for; 0: none.
	extendUntil promise.Instant
}

// instant is a time that several goroutines use.
type instant struct{ atomic.Int64 }

// Load returns the time.
func (i *instant) Load() promise.Instant { return promise.Instant(i.Int64.Load()) }

// Store replaces the time.
func (i *instant) Store(t promise.Instant) { i.Int64.Store(int64(t)) }

// KeeperOptions configure a Keeper.
type KeeperOptions struct {
	health.Base
	Ceiling Ceiling
	Memory  machine.RuntimeStore // survives this process, and not the boot
	Boot    string               // names the boot
	Fence   *Fence
	// Adopted is what the previous process left under a restart-hold; nil: nothing.
	Adopted *Adopted
}

// NewKeeper returns a Keeper that asks for nothing before Run.
func NewKeeper(o KeeperOptions) *Keeper {
	k := &Keeper{
		KeeperOptions: o,
		memory:        memoryFile{to: o.Memory, boot: o.Boot, instance: o.Self.DataDirID, opened: o.Ceiling.Opened(), lists: encodedLists{}},
		wake:          loop.Subscribe(o.Raft.Commits()),
		timerAt:       never,
		suspended:     machine.SuspensionsOf(o.Clock),
		names:         map[promise.Run]string{},
		heardAt:       map[string]promise.Instant{},
		heardRun:      map[string]promise.Run{},
		askedFor:      map[string]time.Duration{},
		metAt:         map[string]promise.Instant{},
	}
	now, timing := o.Clock.Now(), timingOf(o.Raft.View())
	k.started = now
	k.timerFired.Store(now)
	k.regained.Store(never)
	former, known := k.memory.load(o.Log)
	if k.silentFrom = now; known {
		k.voter = promise.ResumeVoter(o.Self.Node, now, former.Voter)
	}
	run := promise.Run(rand.Uint64() | 1)
	if a := o.Adopted; a != nil {
		run = a.Member.Run
		k.member = promise.ResumeMember(timing, a.Member)
		k.member.Keep(a.has)
	} else {
		k.member = promise.NewMember(run, former.Run, timing)
	}
	k.contact.begin(o, now, known)
	k.memory.run = run
	k.names[run] = o.Self.Node
	return k
}

// VoterLongerThan reports whether this node has voted for longer than a time, and so has heard every member that asks.
func (k *Keeper) VoterLongerThan(within time.Duration) bool {
	since := k.voterSince.Load()
	return since != 0 && k.Clock.Now().Sub(since) > within
}

// SilentFor returns for how long this voter has heard nothing from a member that should have asked, or since when this
// process runs. A member that asked for a longer lease has more time: it is busy, or has not heard of a shorter profile yet.
func (k *Keeper) SilentFor(member string) time.Duration {
	view := k.Raft.View()
	k.mu.Lock()
	defer k.mu.Unlock()
	longer := max(0, min(k.askedFor[member], view.MaxLease)-view.Profile.Lease)
	return max(0, k.Clock.Now().Sub(max(k.started, k.heardAt[member].Add(longer))))
}

// UnansweredFor returns for how long at most nobody has answered for what a member had, now that the voters promise it to this one.
func (k *Keeper) UnansweredFor(member string) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	gap := max(0, k.Clock.Now().Sub(max(k.started, k.heardAt[member])))
	if view := k.Raft.View(); !view.Votes(k.Self.Node) { // so nobody asks here
		return min(gap, timingOf(view).Promise(view.MaxLeaseInUse()))
	}
	return gap
}

// AnswersWithin returns how long a voter takes to answer, on average; 0: it has not answered.
func (k *Keeper) AnswersWithin(voter string) time.Duration {
	k.stepMu.Lock()
	defer k.stepMu.Unlock()
	return k.member.AnswersWithin(voter)
}

// BackedUntil returns until when a majority of the voters keeps its promises to this node, at least.
func (k *Keeper) BackedUntil() promise.Instant { return k.backedUntil.Load() }

// InTouch reports whether a majority of the voters answers.
func (k *Keeper) InTouch() bool { return k.Clock.Now().Before(k.BackedUntil()) }

// OutOfTouchFor returns how long ago a majority of the voters last answered; negative while it does.
func (k *Keeper) OutOfTouchFor() time.Duration { return k.Clock.Now().Sub(k.BackedUntil()) }

// Regained returns when this node acquired its current lease, and the constant never while it has none.
func (k *Keeper) Regained() promise.Instant { return k.regained.Load() }

// Settled reports whether the voters know all that this member claims and gave back.
func (k *Keeper) Settled() bool { return k.settled.Load() }

// Replaced reports whether the state names another process as this node's, after it had named this one.
func (k *Keeper) Replaced() bool { return k.replaced.Load() }

// Promises returns what the next process needs to go on with this one's promises.
func (k *Keeper) Promises() promise.MemberMemory {
	k.stepMu.Lock()
	defer k.stepMu.Unlock()
	return k.member.Memory()
}

// Claim tells the voters which places this node has in the lines for addresses. A place that has not changed costs nothing.
func (k *Keeper) Claim(wants []promise.Want) {
	events := make(promise.Batch[promise.MemberEvent], len(wants))
	for i, w := range wants {
		events[i] = w
	}
	k.update(func() { k.stepMember(events) })
}

// Free notes that no host outside the cluster has these addresses, so this one may answer for them.
func (k *Keeper) Free(ips []netip.Addr) {
	k.Fence.free(ips)
	k.update(func() { k.stepMember(promise.Used{Addresses: ips}) })
}

// OffHost says that of all addresses, the host has only these left. Without a fence, an address that was revoked is given
// back to the voters only when it is off the host.
func (k *Keeper) OffHost(but []netip.Addr) {
	k.update(func() {
		var gone []netip.Addr
		k.leaving = slices.DeleteFunc(k.leaving, func(ip netip.Addr) bool {
			is := !slices.Contains(but, ip)
			if is {
				gone = append(gone, ip)
			}
			return is
		})
		k.giveBack(gone)
	})
}
