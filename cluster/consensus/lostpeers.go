package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// lostAfter is how long a peer must be unreachable before entries for it wait for a heartbeat. A closed connection is
// replaced sooner.
const lostAfter = 100 * time.Millisecond

// outage is a time in which a peer is unreachable.
type outage struct {
	since time.Time
	ended chan struct{} // closed when the peer is reachable again
}

// recordReach records whether a peer could be reached.
func (t *transport) recordReach(id raft.ServerID, reached bool) {
	if !reached {
		t.outages.LoadOrStore(id, &outage{since: time.Now(), ended: make(chan struct{})})
	} else if o, was := t.outages.LoadAndDelete(id); was {
		close(o.(*outage).ended)
	}
}

// Reaches reports whether this leader's last request to a member has not failed.
func (n *Node) Reaches(name string) bool {
	_, lost := n.transport.outages.Load(raft.ServerID(name))
	return !lost
}

// awaitReturn delays entries for a lost peer until a heartbeat reaches it, while this node leads. Otherwise a returning
// node might wait for ten seconds, up to which Raft doubles the pause between attempts. Heartbeats continue every half
// second.
func (t *transport) awaitReturn(id raft.ServerID, leads func() bool) {
	o, lost := t.outages.Load(id)
	if !lost || time.Since(o.(*outage).since) < lostAfter {
		return
	}
	look := time.NewTicker(time.Second)
	defer look.Stop()
	for leads() {
		select {
		case <-o.(*outage).ended:
			return
		case <-t.closing.Done():
			return
		case <-look.C:
		}
	}
}
