package promise

import (
	"net/netip"
	"testing"
	"time"
)

var (
	lan = Timing{Renew: 100 * time.Millisecond, Lease: 260 * time.Millisecond, Margin: 10 * time.Millisecond}
	wan = Timing{Renew: 500 * time.Millisecond, Lease: 3 * time.Second, Margin: 50 * time.Millisecond}
	x1  = netip.MustParseAddr("10.0.0.1")
)

// remembering is a voter that may crash at any time and resume from its last saved state.
type remembering struct {
	*Voter
	now   Instant
	saved VoterState
	asks  uint64
}

// step performs the actions up to the first StoreMaxLease, and returns the lease that it writes.
func (r *remembering) step(ev VoterEvent) time.Duration {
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

func (r *remembering) wait(d time.Duration) {
	r.now = r.now.Add(d)
	r.step(Tick{})
}

func (r *remembering) crash() { r.Voter = ResumeVoter(r.name, r.now, r.saved) }

// ask makes a client claim x1, in a new session if necessary. It returns the lease that is written to the disk.
func (r *remembering) ask(run LeaseID, lease time.Duration) (longest time.Duration) {
	for range 2 {
		session := uint64(0)
		if s := r.sessions[run]; s != nil {
			session = s.number
		}
		r.asks++
		longest = max(longest, r.step(RenewRequest{
			LeaseID: run, Session: session, Number: r.asks, Lease: lease, Expiry: r.now.Add(lease),
			Claims: Changes[Claim]{Upto: 1, List: []Claim{{Address: x1, Number: 1, Generation: 1}}},
		}))
	}
	return longest
}

// The startup wait covers grants that no saved state records, so a restart must not end it.
func TestResumedVoterContinuesTheStartupWait(t *testing.T) {
	r := &remembering{Voter: NewVoter("n1", 1, 1, lan, lan.Lease), now: 1}
	r.ask(7, lan.Lease)
	r.crash()
	r.ask(7, lan.Lease)
	if r.Owner(x1) != 0 {
		t.Error("it promises an address before the promises of the process before the last one have ended")
	}
	r.ask(7, lan.Lease)
	r.wait(lan.PromiseDuration(lan.Lease))
	r.ask(7, lan.Lease)
	if r.Owner(x1) != 7 {
		t.Error("it remains silent for longer than that")
	}
}

// Ordinary renewals are not saved, but a restarted voter must still honor a long lease.
func TestResumedVoterKeepsLongPromises(t *testing.T) {
	const long = 30 * time.Second
	r := &remembering{Voter: NewVoter("n1", 1, 1, lan, lan.Lease), now: 1}
	r.wait(lan.PromiseDuration(lan.Lease))
	r.ask(7, lan.Lease)
	r.ask(7, long)
	r.step(MaxLeaseStored{long})
	r.ask(7, long)
	r.crash()
	r.wait(long)
	if r.Owner(x1) != 7 {
		t.Error("it forgot a promise that runs")
	}
}

// The process may crash as soon as the disk has a shorter maximum lease. Its successor must not grant a longer one,
// because only the disk survives a reboot.
func TestResumedVoterPromisesNoMoreThanDiskHas(t *testing.T) {
	const long = 30 * time.Second
	r := &remembering{Voter: NewVoter("n1", 1, 1, lan, lan.Lease), now: 1}
	r.wait(lan.PromiseDuration(lan.Lease))
	if disk := r.ask(7, long); disk != long {
		t.Fatal("the disk gets", disk)
	}
	r.step(MaxLeaseStored{long})
	if disk := r.ask(7, lan.Lease); disk != lan.Lease {
		t.Fatal("the disk gets", disk)
	}
	r.crash()
	r.ask(7, long)
	r.wait(lan.PromiseDuration(lan.Lease))
	if r.Owner(x1) != 0 {
		t.Error("it keeps a promise for longer than it would be silent after a boot")
	}
}

// An attacker who replays the requests of a dead process cannot block its addresses.
func TestRecordedRequestsHaveNoEffect(t *testing.T) {
	r := &remembering{Voter: NewVoter("n1", 1, 1, lan, lan.Lease), now: 1}
	r.wait(lan.PromiseDuration(lan.Lease))
	r.ask(7, lan.Lease)
	session := r.sessions[7].number
	r.wait(lan.PromiseDuration(lan.Lease))
	for number := uint64(1); number <= r.asks; number++ {
		r.step(RenewRequest{
			LeaseID: 7, Session: session, Number: number, Lease: lan.Lease, Expiry: r.now.Add(lan.Lease),
			Claims: Changes[Claim]{Upto: 1, List: []Claim{{Address: x1, Number: 1, Generation: 1}}},
		})
	}
	if r.Owner(x1) != 0 {
		t.Error("the voter promises an address because of recorded Asks")
	}
}
