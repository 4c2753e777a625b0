package state

import (
	"fmt"
	"time"
)

// Profile has the times of the quorum lease, the same for every node.
type Profile struct {
	Name   string        `json:"name"`
	Renew  time.Duration `json:"renew"`  // interval of renewals; half of it while nobody answers
	Lease  time.Duration `json:"lease"`  // how long a lease lasts, counted from when the renewal was sent
	Margin time.Duration `json:"margin"` // how long a voter waits after the lease, because the kernel may shut the fence late
}

// The named profiles.
var (
	LAN  = Profile{Name: "lan", Renew: 100 * time.Millisecond, Lease: 260 * time.Millisecond, Margin: 10 * time.Millisecond}
	Rack = Profile{Name: "rack", Renew: 50 * time.Millisecond, Lease: 160 * time.Millisecond, Margin: 10 * time.Millisecond}
	Fast = Profile{Name: "fast", Renew: 5 * time.Millisecond, Lease: 22 * time.Millisecond, Margin: 5 * time.Millisecond}
	WAN  = Profile{Name: "wan", Renew: 500 * time.Millisecond, Lease: 3 * time.Second, Margin: 50 * time.Millisecond}
)

// Bounds of the values.
const (
	MinRenew  = time.Millisecond
	MinMargin = 5 * time.Millisecond
	MaxLease  = time.Minute
)

// ProfileByName returns the profile with a name.
func ProfileByName(name string) (Profile, error) {
	for _, p := range []Profile{LAN, Rack, Fast, WAN} {
		if p.Name == name {
			return p, nil
		}
	}
	return Profile{}, fmt.Errorf("no profile is called %q; there are lan, rack, fast and wan", name)
}

// Validate returns why the values do not fit each other, or nil.
func (p Profile) Validate() error {
	switch {
	case p.Renew < MinRenew:
		return fmt.Errorf("renew %v is shorter than %v; nodes would do nothing but renew", p.Renew, MinRenew)
	case p.Lease > MaxLease:
		return fmt.Errorf("lease %v is longer than %v; a dead holder would be replaced that late", p.Lease, MaxLease)
	case p.Lease < 5*p.Renew/2:
		return fmt.Errorf("lease %v leaves no room for a lost renewal every %v; make it at least %v", p.Lease, p.Renew, 5*p.Renew/2)
	case p.Margin < MinMargin:
		return fmt.Errorf("margin %v is shorter than %v, within which the kernel's fence may still be open", p.Margin, MinMargin)
	case p.Margin > p.Lease:
		return fmt.Errorf("margin %v is longer than the lease of %v", p.Margin, p.Lease)
	}
	return nil
}

func (p Profile) apply(c *change) error {
	if err := p.Validate(); err != nil {
		return fmt.Errorf("%w profile: %w", ErrInvalid, err)
	}
	if p != c.Profile {
		c.record(Event{Kind: EventProfile, Reason: fmt.Sprintf("%s: renew %v, lease %v, margin %v", p.Name, p.Renew, p.Lease, p.Margin)})
	}
	c.Profile = p
	c.permitBusyLease()
	return nil
}

// IsLarge reports whether the cluster has so many members that its voters have much to do when much changes.
func (s *State) IsLarge() bool { return len(s.Nodes) > 16 }

// BusyLease returns the longest lease that a member may ask for while its renewals are late; see promise.Lateness. Mostly that is the
// profile's: then nobody waits for a longer one after a boot, or between two changes of the voters.
func (s *State) BusyLease() time.Duration {
	return max(s.Profile.Lease, min(s.wantedBusyLease(), s.MaxLease))
}

func (s *State) wantedBusyLease() time.Duration {
	switch {
	case s.IsLarge():
		return max(s.Profile.Lease, 4*min(s.Profile.Lease, LAN.Lease))
	case s.Profile == Rack:
		return 2 * Rack.Lease
	}
	return s.Profile.Lease
}

// permitBusyLease follows a change of the profile or of the members.
func (c *change) permitBusyLease() { c.MaxLease = max(c.MaxLease, c.wantedBusyLease()) }

// MaxLeaseInUse returns the longest lease that any member may still count by: that of a profile, or an extended
// one.
func (s *State) MaxLeaseInUse() time.Duration {
	longest := s.MaxLease
	for _, n := range s.Nodes {
		longest = max(longest, n.ExtendedLease)
	}
	return longest
}
