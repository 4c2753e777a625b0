package world

import (
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// anElection is how long the voters may take to elect a leader and promise again, if the first candidates fail.
const electionTime = 8 * time.Second

// awaitLog returns when a host logs a text from now on, at most 3 ms later.
func (w *World) awaitLog(text string) {
	before := strings.Count(w.journal.String(), text)
	w.Within(3*time.Second, "a host logs "+text, func() bool { return strings.Count(w.journal.String(), text) > before })
}

// promote has an operator make a voter of a learner, and returns when the leader begins that. Another voter is demoted afterwards.
func (w *World) promote(learner *Host) {
	leader := w.Leader()
	w.background.Go(func() { _, _ = call(leader, api.RoleRequest{Node: learner.Name, Role: "voter"}) })
	w.awaitLog("promoting a learner to voter")
}

// The other voters know of the promotion and need the learner's vote, but the learner does not know of it.
func TestLeaderDiesDuringAPromotion(t *testing.T) {
	const way = 10 * time.Millisecond
	for after := 5 * way / 2; after < 5*way; after += way {
		Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
			learner, leader := w.learner(), w.Leader()
			w.Delay(w.Hosts(learner), []*Host{learner}, way)
			w.Delay([]*Host{learner}, w.Hosts(learner), way)
			w.promote(learner)
			w.Sleep(after)
			leader.PowerOff()
			w.Within(electionTime, "another host leads", func() bool { return w.Leader() != nil })
			w.HeldWithin(time.Second)
		})
	}
}

// The leader reaches only the voter that it demotes. If that one had the newest log and no vote, nobody could be elected.
func TestLeaderDiesDuringADemotion(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		learner, leader := w.learner(), w.Leader()
		stays := w.Hosts(leader, learner)[0] // the last by name goes
		w.Move("g1", stays)
		w.promote(learner)
		w.Sleep(state.LAN.Lease - 150*time.Millisecond) // the demotion follows one lease after the promotion
		w.CutPath(leader, stays)
		w.CutPath(leader, learner)
		w.awaitLog("demoting a voter to learner")
		w.Sleep(20 * time.Millisecond)
		leader.PowerOff()
		w.stays("g1", stays, electionTime)
		if w.Leader() == nil {
			w.Fail("nobody leads")
		}
	})
}

// Only one voter has the newest entry, so only that one can be elected. Its first campaign is rejected if the
// other voter still waits for the leader, and Raft campaigns again only after the election timeout.
func TestOnlyElectableVoterAsksAgain(t *testing.T) {
	for seed := range uint64(10) {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
			leader, lags, _ := roles(w)
			w.CutPath(leader, lags)
			w.background.Go(func() { _, _ = call(leader, api.PauseRequest{On: true}) })
			w.Sleep(20 * time.Millisecond)
			leader.PowerOff()
			// Both voters give up on the leader within 3 s, and the next campaign follows within 4 s.
			w.Within(8*time.Second, "another host leads", func() bool { return w.Leader() != nil })
		})
	}
}

// A learner that the leader cannot connect to does not keep another one from replacing a dead voter.
func TestUnreachableLearnerIsPassedOver(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		leader, limit, after := w.Leader(), 3, time.Second
		if _, err := call(leader, api.VotersRequest{Limit: &limit, ReplaceAfter: &after}); err != nil {
			w.Fail("%v", err)
		}
		w.Sleep(3 * time.Second) // the learners report that they know the voters
		hosts := map[string][]*Host{}
		for _, h := range w.Hosts(leader) {
			hosts[role(leader, h)] = append(hosts[role(leader, h)], h)
		}
		w.BlockTCP(hosts["learner"][0])
		hosts["voter"][0].PowerOff()
		w.Within(30*time.Second, "the other learner votes", func() bool { return role(leader, hosts["learner"][1]) == "voter" })
	})
}
