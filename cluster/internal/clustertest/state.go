package clustertest

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// At is the time of every command in tests.
var At = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// Grow applies commands at successive indices. None may be refused.
func Grow(t testing.TB, s *state.State, commands ...state.Command) *state.State {
	t.Helper()
	for _, cmd := range commands {
		cmd.At = At
		next, result := s.Apply(s.Index+1, cmd)
		if result.Err != nil {
			t.Fatalf("%s: %v", cmd.Name(), result.Err)
		}
		s = next
	}
	return s
}

// ClusterOf returns the state of a cluster of running nodes, which all vote.
func ClusterOf(t testing.TB, names ...string) *state.State {
	t.Helper()
	s := Grow(t, state.New(), Founding(names[0]))
	for _, name := range names[1:] {
		s = Grow(t, s, state.Command{Join: &state.Join{Node: NodeNamed(name)}})
	}
	for _, name := range names {
		s = Grow(t, s, Registering(name))
	}
	return s.WithVoters(s.Index+1, names)
}

// Founding returns the command that founds a cluster with a node.
func Founding(name string) state.Command {
	return state.Command{Init: &state.Init{Cluster: "test", Profile: state.LAN, Node: NodeNamed(name)}}
}

// Registering returns the command that says that a node runs.
func Registering(name string) state.Command {
	return state.Command{Started: &state.Started{Process: RunOf(name), DataDirID: "i-" + name}}
}

// RunOf returns the process that runs as a node.
func RunOf(name string) state.Process { return state.Process{Node: name, Incarnation: "r-" + name} }

// NodeNamed returns a node with ids that follow from its name.
func NodeNamed(name string) state.Node {
	return state.Node{Name: name, DataDirID: "i-" + name, Gossip: name + ":1", Address: name + ":2"}
}

// Groups returns the command that replaces all groups.
func Groups(list ...state.Group) state.Command {
	return state.Command{SetGroups: &state.SetGroups{Groups: list}}
}

// Group returns a group with addresses on eth0, such as "10.0.0.1/24".
func Group(name string, addresses ...string) state.Group {
	g := state.Group{Name: name, Priority: 100, Preempt: true}
	for _, a := range addresses {
		g.Addresses = append(g.Addresses, state.Address{Prefix: netip.MustParsePrefix(a), Interface: "eth0"})
	}
	return g
}

// Give returns a command that moves groups to a node; "" takes them from their holders.
func Give(s *state.State, to string, names ...string) state.Command {
	m := state.Move{To: to, Reason: state.Reason{Detail: "test"}}
	for _, name := range names {
		m.Groups = append(m.Groups, state.Expected{Group: name, Generation: s.Assignments[name].Generation})
	}
	return state.Command{Assign: &state.Assign{Moves: []state.Move{m}}}
}

// BootNow returns the time of the lease's clock.
func BootNow() promise.Instant { return machine.HostClock().Now() }

// CheckNamed returns a check with a name.
func CheckNamed(name string) state.Check {
	return state.Check{Name: name, Process: &state.ProcessCheck{Name: name, Quorum: 1}, Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}
}

// Uses returns a group that depends on checks.
func Uses(name, address string, list ...state.CheckUse) state.Group {
	g := Group(name, address)
	g.Checks = list
	return g
}

// Specification returns the command that replaces all checks and groups.
func Specification(checks []state.Check, list ...state.Group) state.Command {
	return state.Command{SetGroups: &state.SetGroups{Groups: list, Checks: checks}}
}

// Last returns the newest event of the history, or the one so many before it.
func Last(s *state.State, before int) *state.Event { return s.History[len(s.History)-1-before] }
