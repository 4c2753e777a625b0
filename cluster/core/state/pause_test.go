package state

import (
	"testing"
	"time"
)

func TestPause(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	begin := func(at time.Time, p SetPause) Command { return Command{At: at, By: "n1", SetPause: &p} }
	s := mustApply(t, oneNode(t), begin(at, SetPause{On: true, Reason: "switch", For: time.Hour}))
	if p := s.Paused; p == nil || p.Reason != "switch" || p.By != "n1" || !p.Until.Equal(at.Add(time.Hour)) {
		t.Fatalf("%+v", p)
	}
	if s.Paused.Over(at.Add(time.Hour-1)) || !s.Paused.Over(at.Add(time.Hour)) {
		t.Error("the pause does not expire exactly after one hour")
	}
	s = mustApply(t, s, begin(at.Add(time.Minute), SetPause{On: true}))
	if p := s.Paused; !p.Since.Equal(at) || !p.Until.IsZero() || p.Over(at.Add(1000*time.Hour)) {
		t.Errorf("after pausing again: %+v", p)
	}
	if s = mustApply(t, s, begin(at, SetPause{})); s.Paused != nil {
		t.Errorf("resumed: %+v", s.Paused)
	}
	var none *Pause
	if none.Over(at) {
		t.Error("a nil Pause reports that it is over")
	}
}

// An unassigned group remembers its previous holder, however it lost that holder.
func TestLastHolderIsKnown(t *testing.T) {
	one := Command{Started: &Started{Process: processOf("n1"), DataDirID: "i"}}
	s := mustApply(t, mustApply(t, oneNode(t), one), Command{
		SetGroups: &SetGroups{Groups: []Group{group("web", "10.0.0.1/24")}},
	})
	move := func(to string) {
		t.Helper()
		s = mustApply(t, s, Command{
			Assign: &Assign{
				Moves: []Move{{
					Groups: []Expected{{"web", s.Assignments["web"].Generation}}, To: to, Reason: Reason{Detail: "r"},
				}},
			},
		})
	}
	want := func(when, holder, last string) {
		t.Helper()
		if a := s.Assignments["web"]; a.Holder != holder || a.Last != last {
			t.Errorf("%s: %+v", when, a)
		}
	}
	want("new", "", "")
	move("n1")
	want("held", "n1", "")
	move("")
	want("released", "", "n1")
	move("n1")
	want("held again", "n1", "")
	s = mustApply(t, s, failed("n1"))
	want("failed", "", "n1")
}
