package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// At rest a voter gets less than three requests a second, and a learner next to none. Both hear of a command at once nevertheless.
func TestFollowersAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // not beside other tests, whose writes would count
		perMinute := func() int64 {
			time.Sleep(time.Minute)
			before := written.Load()
			time.Sleep(time.Minute)
			return (written.Load() - before) / 2 // each has an answer
		}
		a, b, _ := three(t)
		toVoters := perMinute()
		learner := newPeer(t, "d", false)
		a.propose(joining("d"), registering("d"))
		a.asLeader(func() error { return a.AddLearner("d", learner.address) })
		if toLearner := perMinute() - toVoters; toVoters > 2*160 || toLearner > 20 {
			t.Errorf("%d requests a minute to two voters, and %d to a learner", toVoters, toLearner)
		}
		a.propose(joining("e"))
		time.Sleep(4 * commitDelay)
		for _, p := range []*peer{b, learner} {
			leader, _ := p.Leader()
			diff(t, p.name+"'s leader", "a", leader)
			diff(t, p.name+"'s state", a.View().Index, p.View().Index)
		}
	})
}
