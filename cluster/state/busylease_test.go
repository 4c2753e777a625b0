package state

import "testing"

// Whoever waits for promises to end has to know of the leases of busy members, also when the cluster is small again.
func TestBusyLeaseIsInUse(t *testing.T) {
	s := oneNode(t)
	if s.BusyLease() != LAN.Lease {
		t.Errorf("a member of a small cluster may ask for %v", s.BusyLease())
	}
	for name := 'a'; !s.IsLarge(); name++ {
		s, _ = s.Apply(s.Index+1, Command{Join: &Join{Node: Node{Name: "n-" + string(name), DataDirID: "i"}}})
	}
	busy := s.BusyLease()
	s, _ = s.Apply(s.Index+1, Command{Leave: &Leave{Node: "n-a"}})
	s, _ = s.Apply(s.Index+1, Command{Remove: &Remove{Node: "n-a"}})
	if busy != 4*LAN.Lease || s.BusyLease() != LAN.Lease || s.MaxLeaseInUse() != busy {
		t.Errorf("%v while it was large, then %v, and %v in use", busy, s.BusyLease(), s.MaxLeaseInUse())
	}
}
