package consensus

import (
	"testing"

	"vipd/cluster/core/state"
	"vipd/storage"
)

// A node votes once its disk is verified. After a rollback it votes only for a candidate that has everything it lost,
// in a term in which it cannot have voted, and it grants no leases.
func TestVoteGuard(t *testing.T) {
	past := LogPosition{Term: 5, Index: 50, CurrentTerm: 7}
	candidate := LogPosition{Term: 5, Index: 50, CurrentTerm: 8}
	verified := func(r *VoteGuard) { r.SetVerified(true) }
	intact := func(r *VoteGuard) {
		verified(r)
		r.baseline = past
		r.Compare("own", past, LogPosition{})
	}
	rolledBack := func(r *VoteGuard) {
		verified(r)
		r.baseline.CurrentTerm = 6
		r.Compare("own", past, LogPosition{})
	}
	belongsTo := func(index uint64, dataDirID string) *state.State {
		return &state.State{Index: index, Nodes: map[string]*state.Node{"a": {DataDirID: dataDirID}}}
	}
	for name, c := range map[string]struct {
		before          func(*VoteGuard)
		change          func(*LogPosition)
		votes, promises bool
	}{
		"not verified yet":           {func(*VoteGuard) {}, nil, false, true},
		"no peer remembers the disk": {verified, nil, true, true},
		"intact disk":                {intact, func(c *LogPosition) { c.Index = 1 }, true, true},
		"rolled back":                {rolledBack, nil, true, false},
		"rolled back, too few responses": {func(r *VoteGuard) {
			rolledBack(r)
			r.SetVerified(false)
		}, nil, false, false},
		"caught up, too few responses": {func(r *VoteGuard) {
			rolledBack(r)
			r.SetVerified(false)
			r.checkRollback(LogPosition{Term: 6, Index: 45, CurrentTerm: 7})
		}, nil, false, false},
		"candidate lacks a committed entry": {func(r *VoteGuard) {
			rolledBack(r)
			r.Compare("", LogPosition{}, LogPosition{Term: 5, Index: 51})
		}, nil, false, false},
		"no rollback is known, but the candidate lacks a committed entry": {func(r *VoteGuard) {
			verified(r)
			r.Compare("", LogPosition{}, LogPosition{Term: 5, Index: 51})
			r.Compare("", LogPosition{}, LogPosition{})
		}, nil, false, true},
		"candidate has every committed entry": {func(r *VoteGuard) {
			verified(r)
			r.Compare("", LogPosition{}, LogPosition{Term: 5, Index: 50})
		}, nil, true, true},
		"candidate lacks a lost entry": {rolledBack, func(c *LogPosition) { c.Index-- }, false, false},
		"shorter log of a later term": {rolledBack, func(c *LogPosition) {
			c.Term = 6
			c.Index = 1
		}, true, false},
		"another node remembers less": {func(r *VoteGuard) {
			rolledBack(r)
			r.Compare("own", LogPosition{Term: 5, Index: 40, CurrentTerm: 6}, LogPosition{})
		}, func(c *LogPosition) { c.Index = 45 }, false, false},
		"may have voted in this term": {rolledBack, func(c *LogPosition) { c.CurrentTerm-- }, false, false},
		"damaged disk": {func(r *VoteGuard) {
			intact(r)
			r.disk = damagedDisk{}
		}, nil, false, false},
		"former data directory had more": {func(r *VoteGuard) {
			verified(r)
			r.Compare("former", past, LogPosition{})
		}, nil, true, true},
		"caught up": {func(r *VoteGuard) {
			rolledBack(r)
			r.checkRollback(LogPosition{Term: 6, Index: 45, CurrentTerm: 7})
		}, func(c *LogPosition) { c.Index = 1 }, true, true},
		"rolled back to a longer log of an older term": {func(r *VoteGuard) {
			rolledBack(r)
			r.checkRollback(LogPosition{Term: 4, Index: 60, CurrentTerm: 7})
		}, nil, true, false},
		"caught up, and a peer repeats what it remembers": {func(r *VoteGuard) {
			rolledBack(r)
			r.checkRollback(past)
			r.Compare("own", past, LogPosition{Term: 5, Index: 60})
		}, func(c *LogPosition) { c.Index = 60 }, true, true},
		"caught up, but a late peer remembers more": {func(r *VoteGuard) {
			rolledBack(r)
			r.checkRollback(past)
			r.Compare("own", LogPosition{Term: 5, Index: 51, CurrentTerm: 7}, LogPosition{})
		}, nil, false, false},
		"replaced by another data directory": {func(r *VoteGuard) {
			intact(r)
			r.ObserveState(belongsTo(5, "other"))
		}, nil, false, false},
		"readmitted in a newer state": {func(r *VoteGuard) {
			intact(r)
			r.ObserveState(belongsTo(5, "other"))
			r.ObserveState(belongsTo(6, "own"))
		}, nil, true, true},
		"member only in an older state": {func(r *VoteGuard) {
			intact(r)
			r.ObserveState(belongsTo(5, "other"))
			r.ObserveState(belongsTo(4, "own"))
		}, nil, false, false},
		"not a member": {func(r *VoteGuard) {
			intact(r)
			r.ObserveState(&state.State{Index: 5})
		}, nil, false, false},
	} {
		r := &VoteGuard{name: "a", dataDirID: "own", log: logWith(t, nil), fsm: newFSM(nil), disk: healthyDisk{}}
		c.before(r)
		position := candidate
		if c.change != nil {
			c.change(&position)
		}
		if votes, promises := r.MayVote(position), r.MayPromise(); votes != c.votes || promises != c.promises {
			t.Errorf("%s: votes %t, grants leases %t", name, votes, promises)
		}
	}
}

// damagedDisk has lost some of its content.
type damagedDisk struct{ healthyDisk }

func (damagedDisk) Err() error { return storage.ErrDamaged }
