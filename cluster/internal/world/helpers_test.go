package world

import (
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// These limits are the judge's table for the default profile and a check that runs once a second.
var (
	failoverTime      = downtimes(terms{lease: state.LAN.Lease})[failover]
	plannedDowntime   = downtimes(terms{})[plannedMove]
	portFailoverTime  = keepalivedFailover
	checkFailoverTime = 1500 * time.Millisecond
)

const (
	// placementTime is how long a leader that can commit may take to register a node or to put it in line.
	placementTime = 2 * time.Second
	// recoveryTime is how long that may take if a leader has to be elected first. It allows for split votes.
	recoveryTime = 12 * time.Second
	// handoverTime limits a planned move, together with the time until a scenario sees it in a node's status.
	handoverTime = statusInterval + 30*time.Millisecond
	// voterChangeTime limits the time from the leader's choice of new voters until the commit, including an election.
	voterChangeTime = 15 * time.Second
)

var threeHosts = Setup{Hosts: 3, Groups: 1}

// pairWithWitness has two hosts on the service network, and a witness that is not on it.
var pairWithWitness = Setup{Hosts: 3, Groups: 1, Witness: true}

// farWitness runs a scenario with two hosts and a witness whose round-trip time is 100 ms.
func farWitness(t *testing.T, scenario func(w *World, holder, other, witness *Host)) {
	t.Helper()
	Play(t, Setup{Hosts: 3, Groups: 1, Witness: true, WitnessRoundTrip: 100 * time.Millisecond}, func(w *World) {
		a, b, witness := w.Host("a"), w.Host("b"), w.Host("c")
		w.Move("g1", a)
		scenario(w, a, b, witness)
	})
}

// roles moves g1 to a follower. It returns the leader, that follower, and a third host.
func roles(w *World) (leader, holder, third *Host) {
	leader = w.awaitLeader()
	followers := w.Hosts(leader)
	w.Move("g1", followers[0])
	w.Within(time.Second, "the leader is unchanged", func() bool { return w.Leader() == leader })
	return leader, followers[0], followers[1]
}

// awaitLeader waits until there is a leader other than the given hosts, and returns it.
func (w *World) awaitLeader(except ...*Host) (leader *Host) {
	w.Within(settleTimeout, "a leader is elected", func() bool {
		leader = w.Leader()
		return leader != nil && !slices.Contains(except, leader)
	})
	return leader
}

// awaitTakeover fails the scenario unless a host other than former serves a group within limit. It returns that host.
func (w *World) awaitTakeover(group string, former *Host, limit time.Duration) (next *Host) {
	w.Within(limit, "another host takes "+group+" over from "+former.Name, func() bool {
		next = w.Holder(group)
		return next != nil && next != former
	})
	return next
}

// awaitHolder fails the scenario unless the given host serves a group within limit.
func (w *World) awaitHolder(group string, holder *Host, limit time.Duration) {
	w.Within(limit, holder.Name+" serves "+group, func() bool { return holder.Holds(group) })
}

// stays fails the scenario unless a host serves a group without interruption for d.
func (w *World) stays(group string, holder *Host, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); w.Sleep(time.Millisecond) {
		if !holder.Holds(group) {
			w.Fail("%s has stopped serving %s", holder.Name, group)
		}
	}
}

// expectNoHolder fails the scenario if any host serves a group.
func (w *World) expectNoHolder(group, because string) {
	if h := w.Holder(group); h != nil {
		w.Fail("%s serves %s, although %s", h.Name, group, because)
	}
}

// expectRefusal fails the scenario unless a request fails with an error that contains text.
func expectRefusal[Out any](h *Host, request api.Request[Out], text string) {
	if _, err := call(h, request); err == nil || !strings.Contains(err.Error(), text) {
		h.world.Fail("%T on %s: got error %v, want one that contains %q", request, h.Name, err, text)
	}
}

func (w *World) statusAt(h *Host) api.Status { return mustCall(h, api.StatusRequest{}) }

// hasLease reports whether a host's daemon is running and has a lease.
func hasLease(h *Host) bool {
	status, err := call(h, api.StatusRequest{})
	return err == nil && status.Quorum
}

// nodeStatus returns what the status on the host at says about another host. It is zero if that host is not a member.
func nodeStatus(at, of *Host) api.NodeStatus {
	status, _ := call(at, api.StatusRequest{})
	for _, node := range status.Nodes {
		if node.Name == of.Name {
			return node
		}
	}
	return api.NodeStatus{}
}

// role returns the role of a host according to the host at, or "" if it is not a member.
func role(at, of *Host) string { return nodeStatus(at, of).Role }

// learners returns the hosts that do not vote.
func (w *World) learners() (hosts []*Host) {
	for _, node := range w.statusAt(w.awaitLeader()).Nodes {
		if node.Role == "learner" {
			hosts = append(hosts, w.Host(node.Name))
		}
	}
	return hosts
}

// learner waits until exactly one host does not vote, and returns that host.
func (w *World) learner() *Host {
	w.Within(settleTimeout, "all hosts but one vote", func() bool { return len(w.learners()) == 1 })
	return w.learners()[0]
}

// apply replaces the specification with the given groups.
func (w *World) apply(at *Host, groups ...state.Group) {
	mustCall(at, api.ApplyRequest{Groups: groups, Prune: true})
}

func setProfile(w *World, at *Host, profile state.Profile) {
	w.allowLease(profile.Lease)
	mustCall(at, api.ProfileRequest{Set: &profile})
}

func restartHold(w *World, h *Host, d time.Duration) {
	w.allowLease(d)
	mustCall(h, api.RestartHoldRequest{Duration: d})
}

// crashAndRestart kills the daemons of hosts and starts them again at once.
func crashAndRestart(hosts ...*Host) {
	for _, h := range hosts {
		h.Kill()
		h.Start()
	}
}

// rebootAll cuts the power of all hosts, and then boots them.
func (w *World) rebootAll() {
	for _, h := range w.hosts {
		h.PowerOff()
	}
	for _, h := range w.hosts {
		h.Start()
	}
}

// inBackground runs a part of a scenario concurrently. The returned channel is closed when that part has ended.
func (w *World) inBackground(do func()) (done <-chan struct{}) {
	ended := make(chan struct{})
	w.background.Go(func() {
		defer close(ended)
		w.attempt(do)
	})
	return ended
}

// The following faults return a function that repairs them, like those of the network.

func kill(_ *World, h *Host) (repair func()) {
	h.Kill()
	return h.Start
}

func powerOff(_ *World, h *Host) (repair func()) {
	h.PowerOff()
	return h.Start
}

func stop(_ *World, h *Host) (repair func()) {
	h.Stop()
	return h.Start
}

func halt(_ *World, h *Host) (repair func()) {
	h.Halt()
	return h.Continue
}

func pauseMachine(_ *World, h *Host) (repair func()) {
	h.Pause()
	return h.Resume
}

// failFor injects a fault on each of hosts, and repairs them all after d.
func (w *World) failFor(d time.Duration, fault func(*World, *Host) (repair func()), hosts ...*Host) {
	var repairs []func()
	for _, h := range hosts {
		repairs = append(repairs, fault(w, h))
	}
	w.Sleep(d)
	for _, repair := range repairs {
		repair()
	}
}

// delayBothWays delays the packets between two sets of hosts by latency in each direction.
func (w *World) delayBothWays(some, others []*Host, latency time.Duration) {
	w.Delay(some, others, latency)
	w.Delay(others, some, latency)
}

// outages returns the periods since a time in which the client of a group's first address was not served.
func (w *World) outages(group string, since time.Time) []outage {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	return slices.DeleteFunc(slices.Clone(w.clientsOf(group)[0].outages), func(o outage) bool { return o.to.Before(since) })
}
