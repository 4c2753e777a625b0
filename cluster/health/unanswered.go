package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// A node that has an address cannot know whether clients reach it there: a switch may drop what does not come from a host's own address,
// and a hypervisor what comes from another MAC address. So other members ask for the address on the clients' network ([AnswerWatcher]).
// The rules below decide who asks, and what follows from the answers.

// askersOf is how many members ask for an address. If only one of them gets no answer, the fault may be its own.
const askersOf = 2

// Silence says what a member found out about an address that is not answered.
type ProbeResult string

// The values of a Silence.
const (
	Dropped   ProbeResult = "dropped"    // the holder itself is reached there
	OtherHost ProbeResult = "other_host" // a host outside the cluster answers instead
	// OnlyPings: the holder is found by ARP or neighbour discovery, but answers pings only at its own address. Clients may reach the address
	// nevertheless, since a packet filter may drop pings.
	PingsDropped ProbeResult = "only_pings"
	// Unreachable: the holder is not reached there at all. The member itself may be cut off, so it accuses nobody.
	HolderUnreachable ProbeResult = "unreachable"
)

// Unanswered says that a member gets no answer for an address that another one has.
type ProbeFailure struct {
	Holder string      `json:"h"`
	Since  time.Time   `json:"t"` // of the first question without an answer
	Result ProbeResult `json:"w"`
	By     string      `json:"b,omitempty"` // the hardware address of OtherHost
}

// askers returns the members that ask for the holder's addresses on an interface. All members compute the same, from the
// newest reports. Members that hear the holder there ask, and witnesses only if there are not enough others. If nobody hears
// the holder, the network may pass no broadcasts. Then members that hear nobody ask: a member that hears others is in another
// network.
func Probers(view *state.State, reports map[string]Report, name, holder string) []string {
	return askersAmong(slices.Sorted(maps.Keys(reports)), view, reports, name, holder)
}

// askersAmong is askers for a caller that has the sorted names of all who report.
func askersAmong(nodes []string, view *state.State, reports map[string]Report, name, holder string) (chosen []string) {
	near := func(node string) bool { return ReceivesHellos(reports, name, node, holder) }
	alone := func(node string) bool {
		return !slices.ContainsFunc(nodes, func(other string) bool { return ReceivesHellos(reports, name, node, other) })
	}
	first, _ := slices.BinarySearch(nodes, holder) // in a ring by name, so that the first members need not ask for everything
	for _, fits := range []func(string) bool{near, alone} {
		for _, witness := range []bool{false, true} {
			for i := 0; i < len(nodes) && len(chosen) < askersOf; i++ {
				node := nodes[(first+i)%len(nodes)]
				problem, has := reports[node].Interfaces[name]
				if n := view.Nodes[node]; node != holder && has && problem == "" && n.Live() && n.IsWitness() == witness && fits(node) {
					chosen = append(chosen, node)
				}
			}
		}
		if len(chosen) > 0 {
			break
		}
	}
	return chosen
}

// hears reports whether a member hears another one's broadcasts on an interface, by their reports.
func ReceivesHellos(reports map[string]Report, name, node, other string) bool {
	unheard, listens := reports[node].MissingHellos[name]
	_, speaks := reports[other].MissingHellos[name]
	return node != other && listens && speaks && !slices.Contains(unheard, other)
}

// Doubt is what the askers say of a group that a node has.
type ProbeVerdict struct {
	ProbeFailure                    // as the first of Silent says
	Address           state.Address // which is not answered
	FailedProbers     []string      // members that get no answer for it
	SuccessfulProbers []string      // members that get one
	BlackholedOn      []string      // on which other nodes nobody reached the group
}

// Nobody reports whether no member that asks reaches the address.
func (d *ProbeVerdict) AllFailed() bool { return d != nil && len(d.SuccessfulProbers) == 0 }

// Filtered reports whether nobody reaches the address, although the holder itself is reached there.
func (d *ProbeVerdict) IsBlackholed() bool { return d.AllFailed() && d.Result == Dropped }

// String says who got no answer for what.
func (d *ProbeVerdict) String() string {
	return fmt.Sprintf("%s got no answer for %s there", strings.Join(d.FailedProbers, " and "), d.Address.Prefix.Addr())
}

// doubtOf returns what the members say of a group that a node holds; nil: all addresses are answered, as far as is known. The
// worst address counts. A member that reaches nobody on the network has no say, unless there is no other.
func verdictOf(view *state.State, reports map[string]Report, g *state.Group, holder string) (worst *ProbeVerdict) {
	for _, address := range g.Addresses {
		d, lost, unpinged := ProbeVerdict{Address: address}, ProbeVerdict{Address: address}, ProbeVerdict{Address: address}
		for _, node := range Probers(view, reports, address.Interface, holder) {
			u, silent := reports[node].FailedProbes[address.Prefix.Addr()]
			switch {
			case !silent || u.Holder != holder:
				d.SuccessfulProbers = append(d.SuccessfulProbers, node)
			case u.Result == PingsDropped:
				unpinged.add(node, u)
			case u.Result == HolderUnreachable:
				lost.add(node, u)
			default:
				d.add(node, u)
			}
		}
		switch known := len(d.FailedProbers) + len(d.SuccessfulProbers); {
		case known > 0:
			d.SuccessfulProbers = append(d.SuccessfulProbers, unpinged.FailedProbers...)
		case len(unpinged.FailedProbers) > 0:
			d = unpinged
		default:
			d = lost
		}
		if len(d.FailedProbers) > 0 && (worst == nil || len(d.SuccessfulProbers) < len(worst.SuccessfulProbers)) {
			worst = &d
		}
	}
	return worst
}

func (d *ProbeVerdict) add(node string, says ProbeFailure) {
	if d.FailedProbers = append(d.FailedProbers, node); len(d.FailedProbers) == 1 {
		d.ProbeFailure = says
	}
}

// Doubts returns, by group, what the members say if not all of them reach the group on its holder.
func (r *Reports) ProbeVerdicts(view *state.State) map[string]*ProbeVerdict {
	return doubtsOf(view, r.recentIfInDoubt(), anyHolder)
}

// OwnDoubts is Doubts for the groups of this node.
func (r *Reports) OwnProbeVerdicts(view *state.State) map[string]*ProbeVerdict {
	return doubtsOf(view, r.recentIfInDoubt(), r.self)
}

// recentIfInDoubt is recent, or nil if all addresses are reached as far as anybody has said. To copy the reports of a large cluster takes a while.
func (r *Reports) recentIfInDoubt() map[string]Report {
	doubt := false
	r.eachRecent(func(_ string, a *Report) { doubt = doubt || len(a.FailedProbes)+len(a.Blackholed) > 0 })
	if !doubt {
		return nil
	}
	return r.recent()
}

const anyHolder = ""

func doubtsOf(view *state.State, reports map[string]Report, holder string) map[string]*ProbeVerdict {
	doubts := map[string]*ProbeVerdict{}
	for _, said := range reports {
		for ip, u := range said.FailedProbes {
			if holder != anyHolder && u.Holder != holder {
				continue
			}
			g := view.GroupOf(ip)
			if g == nil || doubts[g.Name] != nil || view.Assignments[g.Name].Holder != u.Holder {
				continue
			}
			if d := verdictOf(view, reports, g, u.Holder); d != nil {
				d.BlackholedOn = unreachedOn(reports, g.Name, u.Holder)
				doubts[g.Name] = d
			}
		}
	}
	return doubts
}

// unreachedOn returns the nodes other than but on which a group was not reached, sorted.
func unreachedOn(reports map[string]Report, group, but string) (nodes []string) {
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		if _, was := reports[node].Blackholed[group]; was && node != but {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Unreached says that nobody on the network reached a group on a node. The node remembers that until it has the group again and is
// reached: nobody can find out otherwise.
type Blackhole struct {
	Generation uint64 `json:"n"` // of the assignment by which it had the group
	Why        string `json:"w"`
	// Everywhere says that the group was not reached on another node either. So it stays where it is.
	Everywhere bool `json:"e,omitempty"`
}

// unreachedGroups are the groups that were not reached on this node, by name.
type unreachedGroups map[string]*unreachedGroup

type unreachedGroup struct {
	Blackhole
	reachedSince promise.Instant // since when the group is here and reached; 0: it is not
}

// reachedAfter returns how long a group has to be on a node without doubt before it counts as reached: 10 s in a small cluster. The members need
// some time to find out, and to tell it.
func reachedAfter(view *state.State) time.Duration {
	return 6*time.Second + time.Duration(doubtAfter(view)+1)*loop.Tick
}

// update notes what the members say of the groups that this node holds, and returns the groups that were not reached here.
func (u unreachedGroups) update(view *state.State, self string, reports map[string]Report, now promise.Instant) map[string]Blackhole {
	doubts := doubtsOf(view, reports, self)
	for name, d := range doubts {
		if d.IsBlackholed() {
			u[name] = &unreachedGroup{Blackhole: Blackhole{Generation: view.Assignments[name].Generation, Why: d.String(), Everywhere: len(d.BlackholedOn) > 0}}
		}
	}
	said := map[string]Blackhole{}
	for name, known := range u {
		a, everywhere := view.Assignments[name], len(unreachedOn(reports, name, self)) > 0
		switch {
		case a == nil:
			delete(u, name)
			continue
		case a.Holder != self && known.Everywhere && !everywhere: // the network dropped the group everywhere, and passes it again
			delete(u, name)
			continue
		case a.Holder != self:
			known.Everywhere, known.reachedSince = everywhere, 0
		case doubts[name] != nil:
			known.reachedSince = 0
		case known.reachedSince == 0:
			known.reachedSince = now
		case now.Sub(known.reachedSince) >= reachedAfter(view):
			delete(u, name)
			continue
		}
		said[name] = known.Blackhole
	}
	return said
}
