package promise

import (
	"testing"

	"vipd/cluster/uptime"
)

// holding returns a client to which the only voter grants x1.
func holding(t *testing.T) (*Client, *Voter, uptime.Instant) {
	t.Helper()
	v, now := started("n1")
	c := NewClient(7, 0, fast)
	exchange(now, c, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, c, v, Want{Address: x1, Generation: 1, Rank: Chosen})
	if c.GrantedUntil(x1) != now.Add(fast.Lease) {
		t.Fatal("the address is not granted for one lease")
	}
	return c, v, now
}

// The clock may have missed up to a second of a suspension, or have gained that much.
func TestSuspensionEndsAllGrants(t *testing.T) {
	c, v, now := holding(t)
	c.Step(now, Suspended{})
	if c.deadline != 0 {
		t.Error("the client still relies on its grant")
	}
	v.Step(now, Suspended{})
	if !v.InStartupWait() {
		t.Error("the voter does not wait for its grants to expire")
	}
}

// The previous process on the client's host may have had a session with the same number.
func TestResponseForAnotherClientIsIgnored(t *testing.T) {
	c, _, now := holding(t)
	session := c.peers["n1"].session
	c.Step(now, RenewResponse{Voter: "n1", LeaseID: 8, Session: session, Number: c.lastRequest, Expiry: now.Add(wan.Lease)})
	if c.GrantedUntil(x1) != now.Add(fast.Lease) {
		t.Error("the response has extended the grant")
	}
}

// A new voter takes the place of a former one in the client's sets of voters.
func TestNewVoterInheritsNoGrant(t *testing.T) {
	c, _, now := holding(t)
	c.Step(now, VotersCommitted{3, []string{"n2"}})
	if c.addresses[x1].granted != 0 {
		t.Error("the new voter counts as granting the address")
	}
}
