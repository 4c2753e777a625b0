package promise

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/uptime"
)

var (
	fast = Timing{Renew: 100 * time.Millisecond, Lease: 260 * time.Millisecond, Margin: 10 * time.Millisecond}
	lan  = Timing{Renew: 200 * time.Millisecond, Lease: time.Second, Margin: 10 * time.Millisecond}
	wan  = Timing{Renew: 500 * time.Millisecond, Lease: 3 * time.Second, Margin: 50 * time.Millisecond}
	x1   = netip.MustParseAddr("10.0.0.1")
)

// crashingVoter is a voter that may crash at any time and resume from its last saved state.
type crashingVoter struct {
	*Voter
	now      uptime.Instant
	saved    VoterState
	requests uint64
}

// step performs the actions up to the first StoreMaxLease, and returns the lease that it writes.
func (r *crashingVoter) step(ev VoterEvent) time.Duration {
	for _, action := range r.Step(r.now, ev) {
		switch a := action.(type) {
		case Save:
			r.saved = r.State()
		case StoreMaxLease:
			return a.Lease
		}
	}
	return 0
}

func (r *crashingVoter) wait(d time.Duration) {
	r.now = r.now.Add(d)
	r.step(Tick{})
}

func (r *crashingVoter) crash() { r.Voter = ResumeVoter(r.name, r.now, r.saved) }

// claim makes a client claim x1, in a new session if necessary. It returns the lease that is written to the disk.
func (r *crashingVoter) claim(id LeaseID, lease time.Duration) (longest time.Duration) {
	for range 2 {
		session := uint64(0)
		if s := r.sessions[id]; s != nil {
			session = s.number
		}
		r.requests++
		longest = max(longest, r.step(RenewRequest{
			LeaseID: id, Session: session, Number: r.requests, Lease: lease, Expiry: r.now.Add(lease),
			Claims: Changes[Claim]{Upto: 1, List: []Claim{{Address: x1, Number: 1, Generation: 1}}},
		}))
	}
	return longest
}

// The startup wait covers grants that no saved state records, so a restart must not end it.
func TestResumedVoterContinuesTheStartupWait(t *testing.T) {
	r := &crashingVoter{Voter: NewVoter("n1", 1, 1, fast, fast.Lease), now: 1}
	r.claim(7, fast.Lease)
	r.crash()
	r.claim(7, fast.Lease)
	if r.Owner(x1) != 0 {
		t.Error("the voter grants an address during the startup wait")
	}
	r.claim(7, fast.Lease)
	r.wait(fast.PromiseDuration(fast.Lease))
	r.claim(7, fast.Lease)
	if r.Owner(x1) != 7 {
		t.Error("the voter grants nothing after the startup wait")
	}
}

// Ordinary renewals are not saved, but a restarted voter must still honor a long lease.
func TestResumedVoterHonorsLongLease(t *testing.T) {
	const long = 30 * time.Second
	r := &crashingVoter{Voter: NewVoter("n1", 1, 1, fast, fast.Lease), now: 1}
	r.wait(fast.PromiseDuration(fast.Lease))
	r.claim(7, fast.Lease)
	r.claim(7, long)
	r.step(MaxLeaseStored{long})
	r.claim(7, long)
	r.crash()
	r.wait(long)
	if r.Owner(x1) != 7 {
		t.Error("the voter has ended a grant before its expiry")
	}
}

// A voter that has missed the change to a faster profile must still end a grant after the client's short lease.
func TestLaggingVoterKeepsOnlyTheRequestedLease(t *testing.T) {
	for restarts := range 3 {
		r := &crashingVoter{Voter: NewVoter("n1", 1, 1, lan, lan.Lease), now: 1}
		r.wait(lan.PromiseDuration(lan.Lease))
		r.claim(7, fast.Lease)
		for range restarts {
			r.crash()
			r.step(Tick{}) // The new process saves its state.
		}
		r.wait(lan.PromiseDuration(fast.Lease))
		if r.Owner(x1) != 0 {
			t.Errorf("after %d restarts, the grant outlasts the requested lease", restarts)
		}
	}
}

// A client learns of a slower profile after the voter has.
func TestResumedVoterHonorsLeaseThatHasGrown(t *testing.T) {
	r := &crashingVoter{Voter: NewVoter("n1", 1, 1, lan, lan.Lease), now: 1}
	r.wait(lan.PromiseDuration(lan.Lease))
	r.claim(7, fast.Lease)
	r.claim(7, lan.Lease)
	r.wait(lan.Renew)
	r.claim(7, lan.Lease)
	r.crash()
	r.wait(lan.Lease)
	if r.Owner(x1) != 7 {
		t.Error("the voter has ended a grant before its expiry")
	}
}

// The process may crash as soon as the disk has a shorter maximum lease. Its successor must not grant a longer one,
// because only the disk survives a reboot.
func TestResumedVoterGrantsNoMoreThanTheDiskHas(t *testing.T) {
	const long = 30 * time.Second
	r := &crashingVoter{Voter: NewVoter("n1", 1, 1, fast, fast.Lease), now: 1}
	r.wait(fast.PromiseDuration(fast.Lease))
	if disk := r.claim(7, long); disk != long {
		t.Fatalf("the voter stores %v, want %v", disk, long)
	}
	r.step(MaxLeaseStored{long})
	if disk := r.claim(7, fast.Lease); disk != fast.Lease {
		t.Fatalf("the voter stores %v, want %v", disk, fast.Lease)
	}
	r.crash()
	r.claim(7, long)
	r.wait(fast.PromiseDuration(fast.Lease))
	if r.Owner(x1) != 0 {
		t.Error("a grant outlasts the startup wait that would follow a reboot")
	}
}

// An attacker who replays the requests of a dead process cannot block its addresses.
func TestRecordedRequestsHaveNoEffect(t *testing.T) {
	r := &crashingVoter{Voter: NewVoter("n1", 1, 1, fast, fast.Lease), now: 1}
	r.wait(fast.PromiseDuration(fast.Lease))
	r.claim(7, fast.Lease)
	session := r.sessions[7].number
	r.wait(fast.PromiseDuration(fast.Lease))
	for number := uint64(1); number <= r.requests; number++ {
		r.step(RenewRequest{
			LeaseID: 7, Session: session, Number: number, Lease: fast.Lease, Expiry: r.now.Add(fast.Lease),
			Claims: Changes[Claim]{Upto: 1, List: []Claim{{Address: x1, Number: 1, Generation: 1}}},
		})
	}
	if r.Owner(x1) != 0 {
		t.Error("replayed requests have obtained a grant")
	}
}
