package promise

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/uptime"
)

// wiring connects a holder, a successor and three voters. Messages arrive at once unless the test interferes with the
// holder's.
type wiring struct {
	t       *testing.T
	now     uptime.Instant
	voters  map[string]*Voter
	clients map[LeaseID]*Client
	serving map[LeaseID]bool

	cut     map[string]bool // voters that are partitioned from the holder
	delayV2 bool            // v2's responses to the holder go to delayed
	delayed []RenewResponse
}

const holderID, successorID LeaseID = 7, 8

var wiredVoters = []string{"v1", "v2", "v3"}

func newWiring(t *testing.T) *wiring {
	w := &wiring{
		t:       t,
		now:     uptime.Instant(1).Add(fast.PromiseDuration(fast.Lease)),
		voters:  map[string]*Voter{},
		clients: map[LeaseID]*Client{},
		serving: map[LeaseID]bool{},
		cut:     map[string]bool{},
	}
	for i, name := range wiredVoters {
		w.voters[name] = NewVoter(name, 1, uint64(i+1)*1000, fast, fast.Lease)
		w.stepVoter(name, Batch[VoterEvent]{LogConfigured{1}, Tick{}})
	}
	for rank, id := range []LeaseID{holderID, successorID} {
		w.clients[id] = NewClient(id, 0, fast)
		w.stepClient(id, VotersCommitted{1, wiredVoters})
		w.stepClient(id, Want{Address: x1, Generation: 1, Rank: rank})
	}
	w.stepClient(holderID, Used{[]netip.Addr{x1}})
	return w
}

func (w *wiring) stepVoter(name string, event VoterEvent) {
	for _, action := range w.voters[name].Step(w.now, event) {
		switch response, ok := action.(RenewResponse); {
		case !ok:
		case response.LeaseID == holderID && name == "v2" && w.delayV2:
			w.delayed = append(w.delayed, response)
		case response.LeaseID != holderID || !w.cut[name]:
			w.stepClient(response.LeaseID, response)
		}
	}
}

func (w *wiring) stepClient(id LeaseID, event ClientEvent) {
	for _, action := range w.clients[id].Step(w.now, event) {
		switch action := action.(type) {
		case Acquire:
			w.serving[id] = true
		case Revoke:
			w.serving[id] = false
			defer w.stepClient(id, Removed(action))
		case SendRequest:
			if id != holderID || !w.cut[action.To] {
				w.stepVoter(action.To, action.Request)
			}
		}
	}
}

// run advances time, and fails the test on split brain.
func (w *wiring) run(d time.Duration) {
	for range d / time.Millisecond {
		w.now = w.now.Add(time.Millisecond)
		for _, id := range []LeaseID{holderID, successorID} {
			if !w.now.Before(w.clients[id].Deadline()) {
				w.stepClient(id, Tick{})
			}
		}
		for _, name := range wiredVoters {
			if at, ok := w.voters[name].Deadline(); ok && !w.now.Before(at) {
				w.stepVoter(name, Tick{})
			}
		}
		if w.serving[holderID] && w.serving[successorID] {
			w.t.Fatal("split brain")
		}
	}
}

// takeDelayed returns the responses that were delayed since the last call.
func (w *wiring) takeDelayed() []RenewResponse {
	responses := w.delayed
	w.delayed = nil
	return responses
}

// A delayed response must not take a client back to an ended session, whose addresses are granted to another client.
func TestDelayedResponseRevivesNoSession(t *testing.T) {
	w := newWiring(t)
	w.run(time.Second)
	if !w.serving[holderID] {
		t.Fatal("the holder does not serve the address")
	}

	// A request reaches v2. Its response and a duplicate of it are delayed, and the following requests are lost. So v2
	// ends the session, and grants the address to the successor.
	w.delayV2 = true
	for len(w.delayed) == 0 {
		w.run(time.Millisecond)
	}
	late := w.takeDelayed()[0]
	w.delayV2 = false
	w.cut["v2"] = true
	w.run(fast.PromiseDuration(fast.Lease) + 5*time.Millisecond)

	// The duplicate arrives and begins a new session. The holder claims the address in that session.
	w.cut["v2"] = false
	w.cut["v3"] = true
	w.delayV2 = true
	w.stepVoter("v2", RenewRequest{
		LeaseID: holderID, Session: late.Session, Number: late.Number, Lease: fast.Lease, Expiry: late.Expiry,
		ConfigIndex: 1, GrantsAcked: 1,
	})
	begun := w.takeDelayed()
	w.stepClient(holderID, begun[len(begun)-1])
	grants := w.takeDelayed()

	// The late response arrives. If the holder named the old session again, v2 would end the new one, whose grants are
	// still in flight.
	w.stepClient(holderID, late)
	w.cut["v2"] = true
	for _, response := range grants {
		w.stepClient(holderID, response)
	}
	w.run(time.Second)
}
