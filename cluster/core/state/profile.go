package state

import (
	"fmt"
	"time"
)

// Profile is the timing of the lease. It is the same on every node.
type Profile struct {
	Name string `json:"name"`
	// Renew is the interval between renewals. A node retries after half of it, or sooner, while no quorum has acknowledged.
	Renew time.Duration `json:"renew"`
	// Lease is how long a lease is valid, counted from when its renewal was sent.
	Lease time.Duration `json:"lease"`
	// Margin is how long voters wait beyond the lease, because the holder's kernel may close the fence late.
	Margin time.Duration `json:"margin"`
}

// The named profiles. LAN is the default.
var (
	LAN  = Profile{Name: "lan", Renew: 200 * time.Millisecond, Lease: time.Second, Margin: 10 * time.Millisecond}
	Fast = Profile{
		Name: "fast", Renew: 100 * time.Millisecond, Lease: 260 * time.Millisecond, Margin: 10 * time.Millisecond,
	}
	WAN = Profile{Name: "wan", Renew: 500 * time.Millisecond, Lease: 3 * time.Second, Margin: 50 * time.Millisecond}
)

// The limits that Validate enforces.
const (
	MinRenew  = time.Millisecond
	MinMargin = 5 * time.Millisecond
	MaxLease  = time.Minute
)

// ProfileByName returns the named profile, or an error that lists the valid names.
func ProfileByName(name string) (Profile, error) {
	for _, p := range []Profile{LAN, Fast, WAN} {
		if p.Name == name {
			return p, nil
		}
	}
	return Profile{}, fmt.Errorf("unknown profile %q; use lan, fast or wan", name)
}

// Warning describes the risk of a lease that is shorter than that of Fast. It returns "" for any other lease.
func (p Profile) Warning() string {
	if p.Lease >= Fast.Lease {
		return ""
	}
	return fmt.Sprintf("a lease of %v is unsafe in a virtual machine: a late timer tick can keep the fence open "+
		"after the lease has expired, which causes split brain; use it only on bare metal", p.Lease)
}

// Validate returns an error if the durations are out of range or inconsistent.
func (p Profile) Validate() error {
	switch {
	case p.Renew < MinRenew:
		return fmt.Errorf("renew %v is shorter than the minimum of %v", p.Renew, MinRenew)
	case p.Lease > MaxLease:
		return fmt.Errorf("lease %v is longer than the maximum of %v; a failover takes as long as the lease",
			p.Lease, MaxLease)
	case p.Lease < 5*p.Renew/2:
		return fmt.Errorf("lease %v leaves no room for a lost renewal every %v; make it at least %v",
			p.Lease, p.Renew, 5*p.Renew/2)
	case p.Margin < MinMargin:
		return fmt.Errorf("margin %v is shorter than %v, within which the kernel's fence may still be open",
			p.Margin, MinMargin)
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
		c.ProfileIndex = c.old.Index + 1
		c.record(Event{
			Kind:   EventProfile,
			Reason: fmt.Sprintf("%s: renew %v, lease %v, margin %v", p.Name, p.Renew, p.Lease, p.Margin),
		})
	}
	c.Profile = p
	c.MaxLease = max(c.MaxLease, p.Lease)
	return nil
}

// ConfirmProfile says that a node uses the current profile, and that nothing granted to it outlasts that profile's
// lease. When all nodes have confirmed a shorter lease, State.MaxLease falls to it. Until then, a node that lags behind
// the log may still be using the longer one.
type ConfirmProfile struct {
	Node string `json:"node"`
	// ProfileIndex identifies the profile. A confirmation of an earlier one has no effect.
	ProfileIndex uint64 `json:"profile_index"`
}

func (p ConfirmProfile) apply(c *change) error {
	n, err := c.node("confirm the profile on", p.Node)
	if err != nil {
		return err
	}
	n.ProfileIndex = max(n.ProfileIndex, p.ProfileIndex)
	if c.isProfileConfirmed() {
		c.MaxLease = c.Profile.Lease
	}
	return nil
}

func (s *State) isProfileConfirmed() bool {
	for _, n := range s.Nodes {
		if n.ProfileIndex != s.ProfileIndex {
			return false
		}
	}
	return true
}

// AwaitsProfileConfirmation reports whether a [ConfirmProfile] from n would help to lower MaxLease. That includes the
// case that the last node to withhold its confirmation has been removed.
func (s *State) AwaitsProfileConfirmation(n *Node) bool {
	return s.MaxLease > s.Profile.Lease && (n.ProfileIndex != s.ProfileIndex || s.isProfileConfirmed())
}

// FailoverTime returns the time from a holder's last renewal until the voters grant its addresses to another node: the
// lease, 1 % for clock drift, and the margin.
func (p Profile) FailoverTime() time.Duration { return p.Timing().PromiseDuration(p.Lease) }
