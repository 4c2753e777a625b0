package consensus

import (
	"testing"

	"vipd/cluster/state"
	"vipd/storage"
)

// A node votes when it knows that its disk has all that it ever had. Else only somebody who has that can have its vote, and
// only in a term in which it cannot have voted. It promises addresses only with a whole disk.
func TestWhatADiskAllows(t *testing.T) {
	past := End{Term: 5, Index: 50, Known: 7}
	candidate := End{Term: 5, Index: 50, Known: 8}
	asked := func(r *VotingRight) { r.FinishAsking(true) }
	whole := func(r *VotingRight) {
		asked(r)
		r.opened = past
		r.Compare("own", past, End{})
	}
	setBack := func(r *VotingRight) {
		asked(r)
		r.opened.Known = 6
		r.Compare("own", past, End{})
	}
	belongsTo := func(index uint64, instance string) *state.State {
		return &state.State{Index: index, Nodes: map[string]*state.Node{"a": {DataDirID: instance}}}
	}
	for name, c := range map[string]struct {
		before          func(*VotingRight)
		change          func(*End)
		votes, promises bool
	}{
		"nobody was asked yet":       {func(*VotingRight) {}, nil, false, true},
		"nobody remembers it":        {asked, nil, true, true},
		"its disk is whole":          {whole, func(c *End) { c.Index = 1 }, true, true},
		"its disk was set back":      {setBack, nil, true, false},
		"too few have said how much": {func(r *VotingRight) { setBack(r); r.FinishAsking(false) }, nil, false, false},
		"it caught up with too few": {func(r *VotingRight) {
			setBack(r)
			r.FinishAsking(false)
			r.rolledBack(End{Term: 6, Index: 45, Known: 7})
		}, nil, false, false},
		"more is committed":            {func(r *VotingRight) { setBack(r); r.Compare("", End{}, End{Term: 5, Index: 51}) }, nil, false, false},
		"and the candidate lacks":      {setBack, func(c *End) { c.Index-- }, false, false},
		"it has less, of a later term": {setBack, func(c *End) { c.Term, c.Index = 6, 1 }, true, false},
		"another node remembers less": {func(r *VotingRight) {
			setBack(r)
			r.Compare("own", End{Term: 5, Index: 40, Known: 6}, End{})
		}, func(c *End) { c.Index = 45 }, false, false},
		"and it may have voted": {setBack, func(c *End) { c.Known-- }, false, false},
		"its disk is damaged":   {func(r *VotingRight) { whole(r); r.disk = damagedDisk{} }, nil, false, false},
		"another disk had more": {func(r *VotingRight) { asked(r); r.Compare("former", past, End{}) }, nil, true, true},
		"it has caught up": {func(r *VotingRight) {
			setBack(r)
			r.rolledBack(End{Term: 6, Index: 45, Known: 7})
		}, func(c *End) { c.Index = 1 }, true, true},
		"another disk is a member":   {func(r *VotingRight) { whole(r); r.Follow(belongsTo(5, "other")) }, nil, false, false},
		"and then this one is":       {func(r *VotingRight) { whole(r); r.Follow(belongsTo(5, "other")); r.Follow(belongsTo(6, "own")) }, nil, true, true},
		"but not in an older state":  {func(r *VotingRight) { whole(r); r.Follow(belongsTo(5, "other")); r.Follow(belongsTo(4, "own")) }, nil, false, false},
		"its log has no such member": {func(r *VotingRight) { whole(r); r.Follow(&state.State{Index: 5}) }, nil, false, false},
	} {
		r := &VotingRight{name: "a", instance: "own", log: logWith(t, nil), fsm: newFSM(nil, quiet()), disk: refusingDisk{}}
		c.before(r)
		asks := candidate
		if c.change != nil {
			c.change(&asks)
		}
		if votes, promises := r.MayVote(asks), r.MayPromise(); votes != c.votes || promises != c.promises {
			t.Errorf("%s: votes %t, promises addresses %t", name, votes, promises)
		}
	}
}

// damagedDisk has lost some of its content.
type damagedDisk struct{ refusingDisk }

func (damagedDisk) Err() error { return storage.ErrDamaged }
