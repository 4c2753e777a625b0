// Package state defines the replicated state machine: the cluster's members, its groups of virtual IPs, and the
// assignment of each group to a holder and its successors.
//
// A [State] is immutable. [State.Apply] takes a [Command] and returns the next State. It uses no clock, I/O or
// randomness, so all nodes that apply the same log reach the same state.
package state

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// State is the replicated state as of a Raft index. Goroutines share it, so callers must not modify it or anything that
// it points to.
type State struct {
	// Version is the highest command version in use. Only a build that supports it can read the snapshot.
	Version int `json:"version"`
	// Index is the Raft index of the last command or voter configuration in this state. Raft's internal entries, such
	// as no-ops and barriers, do not advance it.
	Index uint64 `json:"index"`
	// Cluster is the cluster ID. It is empty until Init is applied.
	Cluster string  `json:"cluster,omitempty"`
	Profile Profile `json:"profile"`
	// ProfileIndex increases whenever the profile changes.
	ProfileIndex uint64 `json:"profile_index,omitempty"`
	// MaxLease is the longest lease of any profile that a node may still be using; see [ConfirmProfile].
	MaxLease time.Duration `json:"max_lease"`

	Nodes  map[string]*Node  `json:"nodes,omitempty"`
	Groups map[string]*Group `json:"groups,omitempty"`
	Checks map[string]*Check `json:"checks,omitempty"`
	// Cataloged caches the result of [State.Catalog].
	Cataloged *Catalog `json:"-"`
	// Assignments has an entry for every group, including those without a holder.
	Assignments map[string]*Assignment `json:"assignments,omitempty"`

	// SpecIndex is the revision of the specification: the index of the command that last set the groups and checks. It
	// is 0 before the first one.
	SpecIndex uint64 `json:"spec_index,omitempty"`
	// Signature is that of the specification, and SignedAt the index of the command that last set it.
	Signature Signature `json:"signature,omitzero"`
	SignedAt  uint64    `json:"signed_at,omitempty"`
	// Rejected is set only in the view of a host that rejects the replicated specification; see [State.Keeping].
	Rejected *Rejection `json:"-"`
	// Revisions are the specifications before the current one, the newest first. A host may rely only on those that match
	// Signature.Revisions.
	Revisions []Revision `json:"revisions,omitempty"`
	// LastGeneration is the highest generation issued to any assignment.
	LastGeneration uint64 `json:"last_generation"`
	// Paused is non-nil while an operator has suspended automatic moves.
	Paused *Pause `json:"paused,omitempty"`
	// Drill is non-nil while a drill rehearses the failure of a node.
	Drill *Drill `json:"drill,omitempty"`

	// Voters is the latest committed voter configuration.
	Voters Voters `json:"voters"`
	// Voting holds the operator's settings for choosing voters.
	Voting Voting `json:"voting,omitzero"`
	// Replaced keeps the operator's settings for nodes that lost their data and have not rejoined yet.
	Replaced map[string]NodeSettings `json:"replaced,omitempty"`
	// Trust holds the join tokens and the public parts of the cluster secrets.
	Trust Trust `json:"trust,omitzero"`

	// The remaining fields exist for people. Placement and leases never depend on them.

	// History holds the most recent events, oldest first.
	History []*Event `json:"history,omitempty"`
	// Forgotten is the sequence number of the newest event that was dropped from History.
	Forgotten uint64 `json:"history_forgotten,omitempty"`
	// Recorded summarizes what each node has written to the history.
	Recorded map[string]Recorded `json:"recorded,omitempty"`
	// RecordedLeader and RecordedVoters are the leader and the voters as the history last described them.
	RecordedLeader string   `json:"recorded_leader,omitempty"`
	RecordedVoters []string `json:"recorded_voters,omitempty"`
}

// New returns the state of a cluster before its first command.
func New() *State {
	s := &State{
		Version:     1,
		Profile:     LAN,
		Nodes:       map[string]*Node{},
		Groups:      map[string]*Group{},
		Checks:      map[string]*Check{},
		Assignments: map[string]*Assignment{},
		Recorded:    map[string]Recorded{},
	}
	s.Cataloged = catalogOf(s.Groups)
	return s
}

// Member returns the node with the given name and data directory, or nil if the cluster has no such member.
func (s *State) Member(name, dataDirID string) *Node {
	if n := s.Nodes[name]; n != nil && n.DataDirID == dataDirID {
		return n
	}
	return nil
}

// Running returns the set of members whose daemons are running.
func (s *State) Running() map[string]bool {
	running := map[string]bool{}
	for name, n := range s.Nodes {
		if n.Live() {
			running[name] = true
		}
	}
	return running
}

// Votes reports whether a node is a voter in the committed configuration.
func (s *State) Votes(node string) bool { return slices.Contains(s.Voters.Names, node) }

// RoleOf returns a member's actual role, which may differ from Node.Wanted until the leader has changed the voters.
func (s *State) RoleOf(node string) Role {
	switch {
	case !s.Votes(node):
		return Learner
	case s.Nodes[node].IsWitness():
		return Witness
	}
	return Voter
}

// Catalog returns the indexes of the state's groups.
func (s *State) Catalog() *Catalog {
	if s.Cataloged != nil && isSameMap(s.Cataloged.Of, s.Groups) {
		return s.Cataloged
	}
	return catalogOf(s.Groups) // The state was built by hand, not by Apply or Decode.
}

// GroupOf returns the group that contains ip, or nil if ip is not a virtual IP.
func (s *State) GroupOf(ip netip.Addr) *Group {
	if groups := s.Catalog().ByAddress[ip]; len(groups) > 0 {
		return groups[0]
	}
	return nil
}

// VirtualAddresses returns the set of all virtual IPs.
func (s *State) VirtualAddresses() map[netip.Addr]bool {
	byAddress := s.Catalog().ByAddress
	all := make(map[netip.Addr]bool, len(byAddress))
	for ip := range byAddress {
		all[ip] = true
	}
	return all
}

// AssignedTo returns the sorted names of the groups that are assigned to a node. The result is never nil, so it encodes
// as a JSON array.
func (s *State) AssignedTo(node string) []string {
	names := []string{}
	for name, a := range s.Assignments {
		if a.Holder == node {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// BestPriority returns the highest priority that g configures for any member that may hold it, whether that member is
// running or not. If there is no such member, it returns the group's default priority.
func (s *State) BestPriority(g *Group) int {
	best := 0
	for name, n := range s.Nodes {
		if g.Allows(n) {
			best = max(best, g.PriorityOn(name))
		}
	}
	if best == 0 {
		return g.Priority
	}
	return best
}

// LooksForRole reports whether a check tests for a role, so that it is expected to fail on healthy nodes.
func (s *State) LooksForRole(check string) bool {
	return s.Checks[check] != nil && s.Checks[check].About == AboutRole
}

// TestsService reports whether a check has AboutService, so that it counts only on the holder.
func (s *State) TestsService(check string) bool {
	return s.Checks[check] != nil && s.Checks[check].About == AboutService
}

// ServiceChecks returns the names of a group's checks with AboutService.
func (s *State) ServiceChecks(g *Group) (names []string) {
	for _, use := range g.Checks {
		if s.TestsService(use.Name) {
			names = append(names, use.Name)
		}
	}
	return names
}

// RunsAsClient reports whether the other hosts run a service check of a group too, because it connects to one of the
// group's addresses.
func (s *State) RunsAsClient(g *Group, check string) bool { return s.Checks[check].Targets(g) }

// UsedOn reports whether a node has to run a check, which is the case if it may hold a group that depends on the check.
func (s *State) UsedOn(node, check string) bool {
	n := s.Nodes[node]
	if n == nil || n.IsWitness() {
		return false
	}
	return slices.ContainsFunc(s.Catalog().ByCheck[check], func(g *Group) bool { return g.Excludes(n) == "" })
}

// NeedsInterface reports whether a node may hold a group that has an address on an interface.
func (s *State) NeedsInterface(node, iface string) bool {
	n := s.Nodes[node]
	if n == nil || n.IsWitness() {
		return false // No group allows such a node, so the search can be skipped.
	}
	for _, g := range s.Groups {
		if g.UsesInterface(iface) && g.Allows(n) {
			return true
		}
	}
	return false
}

// SharesAssignments reports in constant time whether no command between other and s touched the groups or their
// assignments. A false result does not prove that they differ. other may be nil.
func (s *State) SharesAssignments(other *State) bool {
	return other != nil && isSameMap(s.Groups, other.Groups) && isSameMap(s.Assignments, other.Assignments)
}

// SharesPlacementInputs is like SharesAssignments, but also covers the nodes and the pause. It lets callers skip the
// many commands that only add to the history.
func (s *State) SharesPlacementInputs(other *State) bool {
	return s.SharesAssignments(other) && s.Paused == other.Paused && maps.Equal(s.Nodes, other.Nodes)
}
