package condition

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestTableIsWellFormed(t *testing.T) {
	seen := map[Code]bool{}
	for _, d := range Definitions() {
		if seen[d.Code] || !regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`).MatchString(string(d.Code)) {
			t.Errorf("code %q is a duplicate or is not in snake case", d.Code)
		}
		seen[d.Code] = true
		c := OfGroup(d.Code, "web", "host1", "")
		if text := c.Message() + c.Remedy(); strings.ContainsAny(text, "{}") {
			t.Errorf("%s has an unknown placeholder: %s", d.Code, text)
		}
		if strings.HasSuffix(d.Message, ".") || !strings.HasSuffix(d.Remedy, ".") {
			t.Errorf("%s: the remedy must end with a period, and the message must not", d.Code)
		}
	}
}

func TestMessageNamesSubjectNodeAndDetail(t *testing.T) {
	got := OfGroup(NotifyFailed, "web", "host1", "exit status 3").Message()
	if want := "A notify script of web failed on host1: exit status 3"; got != want {
		t.Errorf("Message() = %q, want %q", got, want)
	}
}

func TestUnknownCodeIsAWarning(t *testing.T) {
	c := OfNode("from_the_future", "host1", "")
	if c.Severity != Warning || !strings.Contains(c.Message(), "from_the_future") {
		t.Errorf("got severity %q and message %q", c.Severity, c.Message())
	}
}

func TestSortPutsCriticalConditionsFirst(t *testing.T) {
	conditions := List{OfNode(DiskSlow, "a", ""), OfNode(VRRPFallback, "a", ""), OfGroup(GroupDown, "web", "", "")}
	conditions.Sort()
	for i, want := range []Code{GroupDown, VRRPFallback, DiskSlow} {
		if conditions[i].Code != want {
			t.Errorf("condition %d is %s, want %s", i, conditions[i].Code, want)
		}
	}
}

func TestTrackerKeepsTheStartTimeUntilTheConditionEnds(t *testing.T) {
	var tracker Tracker
	start := time.Unix(1000, 0)
	stamp := func(detail string, after time.Duration) time.Duration {
		current := []Condition{OfNode(DiskSlow, "a", detail)}
		tracker.Stamp(current, start.Add(after))
		return current[0].Since.Sub(start)
	}
	stamp("1s", 0)
	if got := stamp("2s", time.Minute); got != 0 {
		t.Errorf("a new detail moved the start by %v", got)
	}
	tracker.Stamp(nil, start.Add(2*time.Minute))
	if got := stamp("1s", time.Hour); got != time.Hour {
		t.Errorf("a condition that returned after an hour starts at %v", got)
	}
}
