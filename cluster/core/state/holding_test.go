package state

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A node may serve exactly the addresses that were promised to it, regardless of the assignment in the log.
func TestAllocationFollowsPromises(t *testing.T) {
	s := serving(t) // a holds web (.1 and .2), and b holds db (.3).
	for _, tt := range []struct {
		node             string
		promised         []string
		allowed, waiting map[string][]string
	}{
		{"a", nil, nil, map[string][]string{"web": {"10.0.0.1", "10.0.0.2"}}},
		{"a", []string{"10.0.0.2"}, map[string][]string{"web": {"10.0.0.2"}}, map[string][]string{"web": {"10.0.0.1"}}},
		{
			"a", []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"},
			map[string][]string{"db": {"10.0.0.3"}, "web": {"10.0.0.1", "10.0.0.2"}}, nil,
		},
		{
			"b", []string{"10.0.0.1", "10.0.0.3", "10.0.0.99"},
			map[string][]string{"db": {"10.0.0.3"}, "web": {"10.0.0.1"}}, nil,
		},
	} {
		got := s.AllocationOf(tt.node, s.Groups, func(_ *Group, ip netip.Addr) bool {
			return slices.Contains(tt.promised, ip.String())
		})
		if diff := cmp.Diff(tt.allowed, byGroup(t, s, got.Allowed)); diff != "" {
			t.Errorf("%s, promised %v, holds (-want +got):\n%s", tt.node, tt.promised, diff)
		}
		if diff := cmp.Diff(tt.waiting, byGroup(t, s, got.Waiting)); diff != "" {
			t.Errorf("%s, promised %v, waits for (-want +got):\n%s", tt.node, tt.promised, diff)
		}
	}
}

func byGroup(t *testing.T, s *State, list []Holding) (addresses map[string][]string) {
	t.Helper()
	for _, h := range list {
		if h.Generation != s.Assignments[h.Group].Generation {
			t.Errorf("%s has generation %d", h.Group, h.Generation)
		}
		for _, a := range h.Addresses {
			if addresses == nil {
				addresses = map[string][]string{}
			}
			addresses[h.Group] = append(addresses[h.Group], a.Prefix.Addr().String())
		}
	}
	return addresses
}

func TestRunningAndAssignedTo(t *testing.T) {
	s := mustApply(t, serving(t), stopped("b"))
	if diff := cmp.Diff(map[string]bool{"a": true}, s.Running()); diff != "" {
		t.Errorf("running (-want +got):\n%s", diff)
	}
	for node, want := range map[string][]string{"a": {"web"}, "b": {}} {
		if diff := cmp.Diff(want, s.AssignedTo(node)); diff != "" {
			t.Errorf("assigned to %s (-want +got):\n%s", node, diff)
		}
	}
}
