package state

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind is the kind of an event.
type Kind string

// The kinds of events.
const (
	EventCreated     Kind = "created"    // the cluster was created with Node
	EventJoined      Kind = "joined"     // Node became a member
	EventLeaving     Kind = "leaving"    // Node is being removed
	EventRemoved     Kind = "removed"    // Node is no longer a member
	EventStarted     Kind = "started"    // Node's daemon started
	EventStopped     Kind = "stopped"    // Node's daemon stopped
	EventLost        Kind = "lost"       // Node was declared failed
	EventReturned    Kind = "returned"   // Node is back, and its daemon had not restarted
	EventPromoted    Kind = "promoted"   // Node became a voter
	EventDemoted     Kind = "demoted"    // Node stopped being a voter
	EventElected     Kind = "elected"    // Node became the leader
	EventHolder      Kind = "holder"     // Group moved from From to Node; either may be empty
	EventActive      Kind = "active"     // Node serves Group again after an outage, without a move
	EventFailing     Kind = "failing"    // Subject fails on Node
	EventRecovered   Kind = "recovered"  // Subject has recovered on Node
	EventDrained     Kind = "drained"    // Node was drained
	EventUndrained   Kind = "undrained"  // Node may hold groups again
	EventReadmitted  Kind = "readmitted" // Node may hold Group again, although another node has had it since
	EventPaused      Kind = "paused"     // moves were paused for Duration, or indefinitely if that is zero
	EventResumed     Kind = "resumed"    // moves were resumed
	EventRole        Kind = "role"       // an operator changed Node's role
	EventVoters      Kind = "voters"     // an operator changed the number of voters
	EventApplied     Kind = "applied"    // the specification was replaced
	EventProfile     Kind = "profile"    // the profile was changed
	EventRestartHold Kind = "hold"       // Node got a restart-hold of Duration
	EventDrill       Kind = "drill"      // a drill suspends the lease renewals of Node for Duration
	EventRecovery    Kind = "recovery"   // the cluster was recovered from Node alone
	EventVersion     Kind = "version"    // all members support a newer command version
	EventToken       Kind = "token"      // a token was made, used or revoked
	EventSecret      Kind = "secret"     // a rotation of the cluster's secret has begun, advanced or ended
	EventCommand     Kind = "command"    // an operator ran a command that affected only Node
)

// Event is one entry of the history. Which fields are set depends on the kind.
type Event struct {
	// Seq increases with each event, with gaps. It combines the command's Raft index with the event's position in the
	// command, so it is the same on all nodes.
	Seq uint64 `json:"seq"`
	// At is the wall-clock time of the node that proposed the command.
	At         time.Time `json:"at"`
	Kind       Kind      `json:"kind"`
	Node       string    `json:"node,omitempty"`
	Group      string    `json:"group,omitempty"`
	From       string    `json:"from,omitempty"`       // the previous holder
	Generation uint64    `json:"generation,omitempty"` // of the group's assignment
	Subject    string    `json:"subject,omitempty"`    // what fails or has recovered, such as "check nginx"
	Reason     string    `json:"reason,omitempty"`     // human-readable text
	Why        Reason    `json:"why,omitzero"`         // the structured form, from which the API fills in Reason
	Fault      bool      `json:"fault,omitempty"`      // From lost the group because of a failure on that node
	// ServedAt is when the new holder of an EventHolder began to serve the group, by its own clock. It is zero until
	// that node has reported the takeover, about a quarter of a second later. The event is then completed in place.
	ServedAt time.Time `json:"served_at,omitzero"`
	// Duration is in nanoseconds. For EventHolder and EventActive it is an upper bound on the downtime, or zero if the
	// downtime is unknown.
	Duration time.Duration `json:"duration,omitempty"`
	By       *Actor        `json:"by,omitempty"` // nil for an automatic action
}

// Actor is the user who issued a command.
type Actor struct {
	User string `json:"user"` // the user name, or the UID if there is none
	UID  uint32 `json:"uid"`
	Node string `json:"node"` // the node on which the user ran the command
}

// Text returns the format of Command.By, "UID:USER@NODE". ParseActor is its inverse.
func (a Actor) Text() string { return fmt.Sprintf("%d:%s@%s", a.UID, a.User, a.Node) }

// String returns "USER@NODE".
func (a Actor) String() string { return a.User + "@" + a.Node }

// ParseActor parses a Command.By. It returns nil for a plain node name, which stands for an automatic action.
func ParseActor(by string) *Actor {
	id, name, hasUID := strings.Cut(by, ":")
	at := strings.LastIndex(name, "@")
	uid, err := strconv.ParseUint(id, 10, 32)
	if !hasUID || at < 0 || err != nil {
		return nil
	}
	return &Actor{User: name[:at], UID: uint32(uid), Node: name[at+1:]}
}

// maxEventsPerCommand is the factor between a command's Raft index and the Seq of its first event.
const maxEventsPerCommand = 100_000

// ServedSince returns when the event's group was served again. It returns the zero time if the event ends no outage.
func (e *Event) ServedSince() time.Time {
	if e.Kind == EventActive {
		return e.At
	}
	return e.ServedAt
}

// EndsOutage reports whether the event records that a group is served again, so that Duration is its downtime. The
// first holder of a new group ends no outage.
func (e *Event) EndsOutage() bool {
	return e.Kind == EventActive || (e.Kind == EventHolder && e.From != "" && !e.ServedAt.IsZero())
}

// EventsAfter returns the events newer than seq, oldest first. missed reports whether some of them have already been
// discarded.
func (s *State) EventsAfter(seq uint64) (events []*Event, missed bool) {
	i, _ := slices.BinarySearchFunc(s.History, seq+1, func(e *Event, seq uint64) int { return cmp.Compare(e.Seq, seq) })
	return s.History[i:], seq < s.Forgotten
}

// WasServed reports whether the history says that the holder has begun to serve a group under an assignment.
func (s *State) WasServed(a *Assignment) bool {
	return slices.ContainsFunc(s.History, func(e *Event) bool {
		return e.Generation == a.Generation && e.Group == a.Group && !e.ServedSince().IsZero()
	})
}

// record adds an event of this command. An event without a time gets the command's.
func (c *change) record(e Event) {
	if e.At.IsZero() {
		e.At = c.at
	}
	e.By = c.by
	c.events = append(c.events, &e)
}

// recordHolders records an event for each group whose holder the command has changed.
func (c *change) recordHolders() {
	if c.SharesAssignments(c.old) {
		return
	}
	var moved []Event
	for name, now := range c.Assignments {
		old := cmp.Or(c.old.Assignments[name], &Assignment{})
		if now.Holder != old.Holder {
			moved = append(moved, Event{
				Kind: EventHolder, Group: name, Node: now.Holder, From: cmp.Or(old.Holder, old.Last),
				Generation: now.Generation, Why: now.Reason, Fault: c.faults[name],
			})
		}
	}
	slices.SortFunc(moved, func(a, b Event) int { return cmp.Compare(a.Group, b.Group) })
	for _, e := range moved {
		c.record(e)
	}
}

// finishHistory appends the command's events to the history, holder changes last, and discards the oldest ones.
func (c *change) finishHistory() {
	c.recordHolders()
	if len(c.events) == 0 {
		return
	}
	for i, e := range c.events {
		e.Seq = c.Index*maxEventsPerCommand + uint64(i)
	}
	all := c.limitPerSource(slices.Concat(c.History, c.events))
	limit := 1000 + 4*len(c.Groups) // A command that moves all groups must not displace all other events.
	if excess := len(all) - limit; excess > 0 {
		c.Forgotten = all[excess-1].Seq
		all = slices.Delete(all, 0, excess)
	}
	c.History = all
}

// maxEventsPerSource is how many automatic events the history keeps about one node or one group.
const maxEventsPerSource = 100

// limitPerSource removes the oldest automatic events of each node and group that has too many, so that one flapping
// link cannot flush everything else out of the history. It modifies events.
func (c *change) limitPerSource(events []*Event) []*Event {
	// The maps are sized in advance, because every node runs this for every event, and growing them would take most of the time.
	byGroup, byNode := make(map[string]int, len(c.Groups)), make(map[string]int, len(c.Nodes))
	for i, e := range slices.Backward(events) {
		counts, source := byNode, e.Node
		switch e.Kind {
		case EventHolder, EventActive:
			counts, source = byGroup, e.Group
		case EventLost, EventReturned, EventStarted, EventStopped, EventElected, EventPromoted, EventDemoted,
			EventFailing, EventRecovered:
		default:
			continue
		}
		counts[source]++
		if counts[source] > maxEventsPerSource {
			events[i] = nil
		}
	}
	return slices.DeleteFunc(events, func(e *Event) bool { return e == nil })
}
