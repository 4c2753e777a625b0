package consensus

import (
	"testing"

	"vipd/cluster/state"
	"vipd/storage"
)

// A node votes when it knows that its disk has all that it ever had. Else only somebody who has that can have its vote, and
// only in a term in which it cannot have voted. It promises addresses only with a whole disk.
func TestWhatADiskAllows(t *testing.T) {
	past := LogPosition{Term: 5, Index: 50, CurrentTerm: 7}
	candidate := LogPosition{Term: 5, Index: 50, CurrentTerm: 8}
	asked := func(r *VoteGuard) { r.FinishAsking(true) }
	whole := func(r *VoteGuard) {
		asked(r)
		r.opened = past
		r.Compare("own", past, LogPosition{})
	}
	setBack := func(r *VoteGuard) {
		asked(r)
		r.opened.CurrentTerm = 6
		r.Compare("own", past, LogPosition{})
	}
	belongsTo := func(index uint64, instance string) *state.State {
		return &state.State{Index: index, Nodes: map[string]*state.Node{"a": {DataDirID: instance}}}
	}
	for name, c := range map[string]struct {
		before          func(*VoteGuard)
		change          func(*LogPosition)
		votes, promises bool
	}{
		"nobody was asked yet":       {func(*VoteGuard) {}, nil, false, true},
		"nobody remembers it":        {asked, nil, true, true},
		"its disk is whole":          {whole, func(c *LogPosition) { c.Index = 1 }, true, true},
		"its disk was set back":      {setBack, nil, true, false},
		"too few have said how much": {func(r *VoteGuard) { setBack(r); r.FinishAsking(false) }, nil, false, false},
		"it caught up with too few": {func(r *VoteGuard) {
			setBack(r)
			r.FinishAsking(false)
			r.rolledBack(LogPosition{Term: 6, Index: 45, CurrentTerm: 7})
		}, nil, false, false},
		"more is committed":            {func(r *VoteGuard) { setBack(r); r.Compare("", LogPosition{}, LogPosition{Term: 5, Index: 51}) }, nil, false, false},
		"and the candidate lacks":      {setBack, func(c *LogPosition) { c.Index-- }, false, false},
		"it has less, of a later term": {setBack, func(c *LogPosition) { c.Term, c.Index = 6, 1 }, true, false},
		"another node remembers less": {func(r *VoteGuard) {
			setBack(r)
			r.Compare("own", LogPosition{Term: 5, Index: 40, CurrentTerm: 6}, LogPosition{})
		}, func(c *LogPosition) { c.Index = 45 }, false, false},
		"and it may have voted": {setBack, func(c *LogPosition) { c.CurrentTerm-- }, false, false},
		"its disk is damaged":   {func(r *VoteGuard) { whole(r); r.disk = damagedDisk{} }, nil, false, false},
		"another disk had more": {func(r *VoteGuard) { asked(r); r.Compare("former", past, LogPosition{}) }, nil, true, true},
		"it has caught up": {func(r *VoteGuard) {
			setBack(r)
			r.rolledBack(LogPosition{Term: 6, Index: 45, CurrentTerm: 7})
		}, func(c *LogPosition) { c.Index = 1 }, true, true},
		"another disk is a member":   {func(r *VoteGuard) { whole(r); r.Follow(belongsTo(5, "other")) }, nil, false, false},
		"and then this one is":       {func(r *VoteGuard) { whole(r); r.Follow(belongsTo(5, "other")); r.Follow(belongsTo(6, "own")) }, nil, true, true},
		"but not in an older state":  {func(r *VoteGuard) { whole(r); r.Follow(belongsTo(5, "other")); r.Follow(belongsTo(4, "own")) }, nil, false, false},
		"its log has no such member": {func(r *VoteGuard) { whole(r); r.Follow(&state.State{Index: 5}) }, nil, false, false},
	} {
		r := &VoteGuard{name: "a", instance: "own", log: logWith(t, nil), fsm: newFSM(nil, quiet()), disk: refusingDisk{}}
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
