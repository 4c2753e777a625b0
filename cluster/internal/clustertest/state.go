package clustertest

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// At is the time of every command in tests.
var At = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// Grow applies commands at successive indexes, and fails the test if one is rejected.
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

// ClusterOf returns the state of a cluster in which the named nodes are running voters.
func ClusterOf(t testing.TB, names ...string) *state.State {
	t.Helper()
	s := Grow(t, state.New(), InitCommand(names[0]))
	for _, name := range names[1:] {
		s = Grow(t, s, state.Command{Join: &state.Join{Node: NodeNamed(name)}})
	}
	for _, name := range names {
		s = Grow(t, s, StartedCommand(name))
	}
	return s.WithVoters(s.Index+1, names)
}

// InitCommand returns the command that creates a cluster with one node.
func InitCommand(name string) state.Command {
	return state.Command{Init: &state.Init{Cluster: "test", Profile: state.LAN, Node: NodeNamed(name)}}
}

// StartedCommand returns the command that registers a node's process.
func StartedCommand(name string) state.Command {
	return state.Command{Started: &state.Started{Process: ProcessOf(name), DataDirID: "i-" + name}}
}

// ProcessOf returns the process that StartedCommand registers for a node.
func ProcessOf(name string) state.Process { return state.Process{Node: name, Incarnation: "r-" + name} }

// NodeNamed returns a node whose data directory ID and addresses are derived from its name.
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

// Give returns a command that assigns groups to a node. If to is empty, it unassigns them.
func Give(s *state.State, to string, names ...string) state.Command {
	m := state.Move{To: to, Reason: state.Reason{Detail: "test"}}
	for _, name := range names {
		m.Groups = append(m.Groups, state.Expected{Group: name, Generation: s.Assignments[name].Generation})
	}
	return state.Command{Assign: &state.Assign{Moves: []state.Move{m}}}
}

// BootNow returns the current time of the host's lease clock.
func BootNow() uptime.Instant { return platform.HostClock().Now() }

// CheckNamed returns a check for a process of the same name.
func CheckNamed(name string) state.Check {
	return state.Check{
		Name: name, Process: &state.ProcessCheck{Name: name, Quorum: 1}, Interval: time.Second, Timeout: time.Second,
		Rise: 1, Fall: 1,
	}
}

// Uses returns a group with one address that uses the given checks.
func Uses(name, address string, list ...state.CheckUse) state.Group {
	g := Group(name, address)
	g.Checks = list
	return g
}

// Specification returns the command that replaces all checks and groups.
func Specification(checks []state.Check, list ...state.Group) state.Command {
	return state.Command{SetGroups: &state.SetGroups{Groups: list, Checks: checks}}
}

// Last returns an event counted from the end of the history. 0 is the newest.
func Last(s *state.State, before int) *state.Event { return s.History[len(s.History)-1-before] }
