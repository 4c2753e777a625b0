package promise

import "testing"

// A voter tells those that claim nothing of it when somebody begins to. Otherwise it would have to take them for dead, or wait
// for long until it may.
func TestIdleMemberIsTold(t *testing.T) {
	v := NewVoter("v", now0, 1, lan, lan.Lease)
	v.Step(now0, VotersCommitted{1, []string{"v"}})
	ask := func(a RenewRequest) (answers []RenewResponse) {
		a.Lease, a.ConfigIndex = lan.Lease, 1
		for _, action := range v.Step(now0, a) {
			if a, ok := action.(RenewResponse); ok {
				answers = append(answers, a)
			}
		}
		return answers
	}
	session := ask(RenewRequest{LeaseID: 1, Number: 1, Idle: true})[0].Session
	ask(RenewRequest{LeaseID: 1, Number: 2, Session: session, Idle: true})
	if told := ask(RenewRequest{LeaseID: 2, Number: 1, Idle: true}); len(told) != 1 {
		t.Errorf("another idle member comes, and the voter says %+v", told)
	}
	told := ask(RenewRequest{LeaseID: 3, Number: 1})
	if len(told) != 3 || told[0].LeaseID != 1 || told[0].Session != 0 || told[1].LeaseID != 2 || told[1].Session != 0 || told[2].Session == 0 {
		t.Errorf("a member comes that claims something, and the voter says %+v", told)
	}
}

// idle returns a member that claims nothing, and its voters.
func idle(t *testing.T) (now Instant, m *Client, voters []*Voter) {
	names := []string{"n1", "n2", "n3"}
	voters = make([]*Voter, len(names))
	for i, name := range names {
		voters[i], now = started(name)
	}
	m = NewClient(7, 0, lan)
	talk(now, m, voters[0], VotersCommitted{1, names}, voters[1:]...)
	talk(now, m, voters[0], Spare{All: true}, voters[1:]...)
	if m.LeaseExpiry().Sub(now) <= lan.Lease {
		t.Fatal("no session is idle")
	}
	return now, m, voters
}

// Former releases know no idle sessions. Such a voter would write a long lease to its disk, and promise nothing for as long after its
// next start.
func TestIdleMemberAsksForNoLongLease(t *testing.T) {
	now, m, _ := idle(t)
	asks := m.Step(now.Add(lan.Idle), Tick{})
	for _, action := range asks {
		if a, ok := action.(SendRequest); !ok || a.Request.Lease != lan.Lease {
			t.Errorf("%+v", action)
		}
	}
	if len(asks) == 0 {
		t.Error("it asks nobody")
	}
}

// If voters missed a dead member at different times, each would think for seconds that only the other one hears it.
func TestIdleMemberAsksAllAtOnce(t *testing.T) {
	now, m, _ := idle(t)
	later := now.Add(lan.Idle / 2)
	m.Step(later, RenewResponse{Voter: "n2", LeaseID: 7, Number: m.lastRequest, Session: 0})
	asked := map[string]bool{}
	for _, action := range m.Step(now.Add(lan.Idle), Tick{}) {
		if a, ok := action.(SendRequest); ok {
			asked[a.To] = true
		}
	}
	if len(asked) != 3 {
		t.Errorf("it asks only %v", asked)
	}
}

// An idle session is long because nothing is promised in it. So the next processes of the member and of the voters, which claim and
// promise at once, do not go on with it.
func TestIdleSessionIsNotResumed(t *testing.T) {
	now, m, voters := idle(t)
	for i, v := range voters {
		voters[i] = ResumeVoter(v.name, now, v.State())
	}
	next := ResumeClient(lan, m.State())
	talk(now, next, voters[0], Tick{}, voters[1:]...)
	if counts := next.LeaseExpiry().Sub(now); counts != lan.Lease {
		t.Errorf("the next process counts promises for %v", counts)
	}
}
