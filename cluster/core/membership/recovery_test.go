package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestGenerations(t *testing.T) {
	second := NextClusterID("ab12", "77")
	third := NextClusterID(second, "88")
	for _, c := range []struct {
		later, earlier string
		want           bool
	}{
		{second, "ab12", true},
		{third, "ab12", true},
		{third, second, true},
		{"ab12", second, false},
		{second, second, false},
		{NextClusterID("ab12", "99"), second, false}, // recovered twice, independently
		{second, "cd34", false},
		{"ab12", "ab12", false},
	} {
		if got := Supersedes(c.later, c.earlier); got != c.want {
			t.Errorf("Supersedes(%q, %q) = %v, want %v", c.later, c.earlier, got, c.want)
		}
	}
	if base, n := clusterGeneration(third); base != "ab12" || n != 3 {
		t.Errorf("clusterGeneration(%q) = %q, %d; want ab12, 3", third, base, n)
	}
}

func TestDecideRecovery(t *testing.T) {
	down := func(name string) RecoveryMember {
		return RecoveryMember{RecoveryPart: RecoveryPart{Name: name, Role: "voter"}}
	}
	at := func(name string, term, index uint64) RecoveryMember {
		return RecoveryMember{
			RecoveryPart: RecoveryPart{Name: name, Role: "voter", Reachable: true, Term: term, Index: index},
		}
	}
	here := at("n3", 5, 100)
	seesLeader := at("n4", 5, 90)
	seesLeader.Leader = "n1"
	learner := at("n4", 5, 100)
	learner.Role = "learner"
	rolledBack := at("n2", 5, 90)
	rolledBack.CannotVote = true
	old := down("n2")
	old.Problem = "old"
	for _, c := range []struct {
		name    string
		leased  bool
		members []RecoveryMember
		lost    []string
		want    string
		refused string
	}{
		{
			name: "two of three are down", members: []RecoveryMember{down("n1"), down("n2"), here},
			want: "n1: ?, n2: ?, n3: the only voter",
		},
		{
			name: "one is confirmed", members: []RecoveryMember{down("n2"), here, down("n1")}, lost: []string{"n1"},
			want: "n2: ?, n3: the only voter, n1: dropped",
		},
		{
			name: "both are confirmed", members: []RecoveryMember{down("n1"), down("n2"), here},
			lost: []string{"n2", "n1"}, want: "n1: dropped, n2: dropped, n3: the only voter",
		},
		{
			name: "one of two is left", members: []RecoveryMember{down("n1"), here}, lost: []string{"n1"},
			want: "n1: dropped, n3: the only voter",
		},
		{
			name:    "a survivor with an equal log",
			members: []RecoveryMember{down("n1"), down("n2"), here, at("n4", 5, 100), down("n5")},
			lost:    []string{"n1", "n2", "n5"},
			want:    "n1: dropped, n2: dropped, n3: the only voter, n4: joins again, n5: dropped",
		},
		{
			name:    "a learner does not make a majority",
			members: []RecoveryMember{down("n1"), down("n2"), here, learner}, lost: []string{"n1", "n2"},
			want: "n1: dropped, n2: dropped, n3: the only voter, n4: joins again",
		},
		{
			name: "one is lost, and one was rolled back", members: []RecoveryMember{down("n1"), rolledBack, here},
			lost: []string{"n1"}, want: "n1: dropped, n2: joins again, n3: the only voter",
		},

		{
			name: "this node has a lease", leased: true, members: []RecoveryMember{down("n1"), down("n2"), here},
			refused: "nothing to recover: this node has a lease",
		},
		{
			name: "a quorum is reachable", members: []RecoveryMember{down("n1"), at("n2", 5, 90), here},
			refused: "nothing to recover: n2, n3 are reachable",
		},
		{
			name: "a leader is known", members: []RecoveryMember{down("n1"), down("n2"), here, seesLeader, down("n5")},
			refused: "nothing to recover: n1 leads",
		},
		{
			name:    "a longer log elsewhere",
			members: []RecoveryMember{down("n1"), down("n2"), here, at("n4", 5, 101), down("n5")},
			refused: "n4 has a newer log",
		},
		{
			name:    "a newer term elsewhere",
			members: []RecoveryMember{down("n1"), down("n2"), here, at("n4", 6, 3), down("n5")},
			refused: "n4 has a newer log",
		},
		{
			name: "a member gives no status", members: []RecoveryMember{down("n1"), old, here},
			refused: "n2 is reachable but does not report",
		},
		{
			name:    "a lost member is reachable",
			members: []RecoveryMember{down("n1"), down("n2"), here, at("n4", 5, 100), down("n5")}, lost: []string{"n4"},
			refused: "n4 is reachable",
		},
		{
			name: "an unknown node is lost", members: []RecoveryMember{down("n1"), here}, lost: []string{"n9"},
			refused: "n9 is not a member",
		},
		{
			name: "this node is lost", members: []RecoveryMember{down("n1"), here}, lost: []string{"n3"},
			refused: "n3 is this node",
		},
		{name: "this node is not a member", members: []RecoveryMember{down("n1")}, refused: "not a member"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var voters []string
			for _, m := range c.members {
				if m.Role == "voter" {
					voters = append(voters, m.Name)
				}
			}
			for i := range c.members {
				c.members[i].Voters = voters
			}
			members, unconfirmed, err := DecideRecovery(RecoverySituation{
				Self: "n3", Leased: c.leased, Members: c.members, Lost: c.lost,
			})
			if c.refused != "" {
				wantNotNeeded := strings.HasPrefix(c.refused, "nothing")
				if err == nil || !strings.Contains(err.Error(), c.refused) ||
					errors.Is(err, ErrRecoveryNotNeeded) != wantNotNeeded {
					t.Fatalf("%v, want %q", err, c.refused)
				}
				return
			}
			var got, wantUnconfirmed []string
			for _, m := range members {
				got = append(got, m.Name+": "+m.Becomes)
				if m.Becomes == "?" {
					wantUnconfirmed = append(wantUnconfirmed, m.Name)
				}
			}
			text := strings.Join(got, ", ")
			if err != nil || text != c.want || !slices.Equal(wantUnconfirmed, unconfirmed) {
				t.Errorf("%v, %s, unconfirmed %v, want %s", err, text, unconfirmed, c.want)
			}
		})
	}
}
