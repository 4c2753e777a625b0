package state

import (
	"testing"
	"time"
)

func TestProfiles(t *testing.T) {
	for _, p := range []Profile{LAN, Fast, WAN} {
		if err := p.Validate(); err != nil {
			t.Errorf("%s: %v", p.Name, err)
		}
		if got, err := ProfileByName(p.Name); err != nil || got != p {
			t.Errorf("ProfileByName(%q) = %v, %v", p.Name, got, err)
		}
	}
	if _, err := ProfileByName("slow"); err == nil {
		t.Error("ProfileByName accepted an unknown name")
	}
}

// A member that missed a change of profile still uses the longer lease.
func TestMaxLeaseOutlastsProfileChange(t *testing.T) {
	s := oneNode(t)
	for _, p := range []Profile{WAN, Fast} {
		s = mustApply(t, s, Command{SetProfile: new(p)})
	}
	if s.Profile != Fast || s.LongestLease(0).Granted() != WAN.Lease {
		t.Errorf("with profile %s: the longest lease is %v, want %v", s.Profile.Name, s.LongestLease(0).Granted(), WAN.Lease)
	}
}

func TestInvalidProfiles(t *testing.T) {
	ms := time.Millisecond
	for name, p := range map[string]Profile{
		"no renewal":                 {Lease: 30 * ms, Margin: 5 * ms},
		"lease of two renewals":      {Renew: 20 * ms, Lease: 40 * ms, Margin: 5 * ms},
		"lease longer than a minute": {Renew: time.Second, Lease: 2 * time.Minute, Margin: 5 * ms},
		"margin within a jiffy":      {Renew: 5 * ms, Lease: 30 * ms, Margin: ms},
		"margin longer than lease":   {Renew: 5 * ms, Lease: 30 * ms, Margin: 31 * ms},
	} {
		if p.Validate() == nil {
			t.Errorf("%s: accepted %+v", name, p)
		}
	}
}

func TestMaxLeaseFallsWhenAllNodesHaveConfirmed(t *testing.T) {
	s := mustApply(t, oneNode(t), Command{Join: &Join{Node: Node{Name: "n2", DataDirID: "i2"}}})
	s = mustApply(t, s, Command{SetProfile: new(WAN)})
	outdated := s.ProfileIndex
	s = mustApply(t, s, Command{SetProfile: new(LAN)})
	for _, step := range []struct {
		confirmation ConfirmProfile
		want         time.Duration
	}{
		{ConfirmProfile{Node: "n1", ProfileIndex: s.ProfileIndex}, WAN.Lease},
		{ConfirmProfile{Node: "n2", ProfileIndex: outdated}, WAN.Lease},
		{ConfirmProfile{Node: "n2", ProfileIndex: s.ProfileIndex}, LAN.Lease},
	} {
		s = mustApply(t, s, Command{ConfirmProfile: &step.confirmation})
		if s.MaxLease != step.want {
			t.Errorf("after %+v: MaxLease = %v, want %v", step.confirmation, s.MaxLease, step.want)
		}
	}
}
