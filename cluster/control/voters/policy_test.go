package voters

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// parse reads members in the form "a:votes,fit,leads b:dead,want-voter". The trait "fit" means live and ready.
func parse(t testing.TB, text string) []Member {
	t.Helper()
	var members []Member
	for word := range strings.FieldsSeq(text) {
		name, traits, _ := strings.Cut(word, ":")
		m := Member{Name: name}
		for trait := range strings.SplitSeq(traits, ",") {
			switch trait {
			case "votes":
				m.IsVoter = true
			case "live":
				m.Live = true
			case "fit":
				m.Live = true
				m.Ready = true
			case "cut-off":
				m.Live = true
				m.CutOff = true
			case "leads":
				m.IsLeader = true
			case "dead":
				m.Dead = true
			case "leaving":
				m.Leaving = true
			case "off":
			case "want-voter":
				m.Role = state.Voter
			case "want-learner":
				m.Role = state.Learner
			case "want-witness":
				m.Role = state.Witness
			default:
				t.Fatalf("unknown trait %q", trait)
			}
		}
		members = append(members, m)
	}
	return members
}

func TestWantedVoters(t *testing.T) {
	for n, want := range []int{0, 1, 2, 3, 3, 5, 5, 5} {
		if got := Wanted(n, 0); got != want {
			t.Errorf("Wanted(%d, 0) = %d, want %d", n, got, want)
		}
	}
}

func TestNextChange(t *testing.T) {
	for _, tt := range []struct {
		name    string
		members string
		limit   int
		want    Change
	}{
		{"one node", "a:votes,fit,leads", 0, Change{}},
		{
			"the second node is promoted", "a:votes,fit,leads b:fit", 0,
			Change{Promote: "b", Reason: "too few voters"},
		},
		{"a learner that has not caught up waits", "a:votes,fit,leads b:live", 0, Change{}},
		{"the fourth of four stays a learner", "a:votes,fit,leads b:votes,fit c:votes,fit d:fit", 0, Change{}},
		{"the fourth of five is promoted",
			"a:votes,fit,leads b:votes,fit c:votes,fit d:fit e:fit", 0,
			Change{Promote: "d", Reason: "too few voters"}},
		{"a limit of three stops promotions", "a:votes,fit,leads b:votes,fit c:votes,fit d:fit e:fit", 3, Change{}},
		{"a limit of one demotes a voter",
			"a:votes,fit,leads b:votes,fit c:votes,fit", 1, Change{Demote: "c", Reason: "too many voters"}},
		{"a follower is demoted before the leader",
			"a:votes,fit b:votes,fit,leads", 1, Change{Demote: "a", Reason: "too many voters"}},
		{"also if neither has a lease",
			"a:votes,cut-off b:votes,cut-off,leads", 1, Change{Demote: "a", Reason: "too many voters"}},
		{"a voter that is cut off is demoted first",
			"a:votes,fit,leads b:votes,cut-off c:votes,fit", 1, Change{Demote: "b", Reason: "too many voters"}},
		{"a voter that is briefly down is kept", "a:votes,fit,leads b:votes,fit c:votes,off d:fit", 0, Change{}},
		{"a dead voter's replacement is promoted first",
			"a:votes,fit,leads b:votes,fit c:votes,dead d:fit", 0,
			Change{Promote: "d", Reason: "replacing a dead voter"}},
		{"the dead voter is demoted next",
			"a:votes,fit,leads b:votes,fit c:votes,dead d:votes,fit", 0,
			Change{Demote: "c", Reason: "too many voters"}},
		{"a dead voter is demoted before one that is briefly down",
			"a:votes,dead b:votes,fit,leads c:votes,fit d:votes,fit e:votes,off f:votes,fit", 0,
			Change{Demote: "a", Reason: "too many voters"}},
		{"the dead voter returned during its replacement",
			"a:votes,fit,leads b:votes,fit c:votes,live d:votes,fit", 0,
			Change{Demote: "d", Reason: "too many voters"}},
		{"a dead voter without a replacement is kept", "a:votes,fit,leads b:votes,fit c:votes,dead", 0, Change{}},
		{"a dead voter with the role voter is kept",
			"a:votes,fit,leads b:votes,fit c:votes,dead,want-voter d:fit", 0, Change{}},
		{"a witness is promoted",
			"a:votes,fit,leads b:votes,fit w:fit,want-witness", 0,
			Change{Promote: "w", Reason: "its role requires a vote"}},
		{
			"a node with the role learner is not promoted", "a:votes,fit,leads b:votes,fit c:fit,want-learner", 0,
			Change{},
		},
		{"a voter with the role learner is demoted",
			"a:votes,fit,leads b:votes,fit c:votes,fit,want-learner", 0,
			Change{Demote: "c", Reason: "its role is learner"}},
		{"a leader with the role learner transfers leadership",
			"a:votes,fit,leads,want-learner b:votes,fit", 0,
			Change{TransferFirst: true, Reason: "its role is learner"}},
		{"a limit does not leave the witness alone", "a:votes,fit,leads b:votes,fit c:votes,fit,want-witness", 1, Change{}},
		{"neither do roles", "a:votes,fit,leads,want-learner c:votes,fit,want-witness", 0, Change{}},
		{"the only voter is never demoted", "a:votes,fit,leads,want-learner", 0, Change{}},
		{"a learner is promoted if the last eligible node leaves",
			"a:votes,fit,leads,leaving b:fit,want-learner", 0, Change{Promote: "b", Reason: "too few voters"}},
		{"that learner remains a voter", "b:votes,fit,leads,want-learner", 0, Change{}},
		{"that learner steps down once an eligible node votes",
			"b:votes,fit,leads,want-learner c:votes,fit", 0,
			Change{TransferFirst: true, Reason: "its role is learner"}},
		{"that learner is not demoted while only a witness would be left",
			"a:live b:votes,fit,leads,want-learner c:votes,fit,want-witness", 0, Change{}},
		{"its replacement is promoted first",
			"a:fit b:votes,fit,leads,want-learner c:votes,fit,want-witness", 0,
			Change{Promote: "a", Reason: "too few voters"}},
		{"the only voter is replaced when it leaves",
			"a:votes,fit,leads,leaving b:fit", 1, Change{Promote: "b", Reason: "too few voters"}},
		{"a voter that is down is demoted first to keep quorum",
			"a:votes,fit,leads b:votes,off c:votes,fit,want-learner", 0,
			Change{Demote: "b", Reason: "too many voters"}},
		{
			"no demotion may cost quorum", "a:votes,fit,leads b:votes,off,want-voter c:votes,fit,want-learner", 0,
			Change{},
		},
		{"a node with the role voter is promoted beyond the limit",
			"a:votes,fit,leads b:votes,fit c:votes,fit d:fit,want-voter", 0,
			Change{Promote: "d", Reason: "its role requires a vote"}},
		{"another voter is then demoted",
			"a:votes,fit,leads b:votes,fit c:votes,fit d:votes,fit,want-voter", 0,
			Change{Demote: "c", Reason: "too many voters"}},
		{"four voters shrink to three",
			"a:votes,fit,leads b:votes,fit c:votes,fit d:votes,fit", 0,
			Change{Demote: "d", Reason: "too many voters"}},
		{"a live voter is demoted if the dead one must vote",
			"a:votes,fit,leads b:votes,fit c:votes,dead,want-voter d:votes,fit", 0,
			Change{Demote: "d", Reason: "too many voters"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := NextChange(parse(t, tt.members), tt.limit); got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

// From any membership the changes converge, and none of them costs a live quorum.
func TestChangesAreSafeAndEnd(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		n := rapid.IntRange(1, 8).Draw(rt, "members")
		members := make([]Member, n)
		for i := range members {
			live := rapid.Bool().Draw(rt, "live")
			members[i] = Member{
				Name: string(rune('a' + i)), IsVoter: rapid.Bool().Draw(rt, "votes"), Live: live, Ready: live,
				Dead:    !live,
				Leaving: rapid.Bool().Draw(rt, "leaving"),
				Role: rapid.SampledFrom([]state.Role{state.Auto, state.Auto, state.Voter, state.Learner,
					state.Witness}).Draw(rt, "role"),
			}
		}
		// The first member is a live leader.
		members[0].IsVoter = true
		members[0].IsLeader = true
		members[0].Live = true
		members[0].Ready = true
		members[0].Dead = false
		limit := rapid.SampledFrom([]int{0, 1, 3, 5}).Draw(rt, "limit")
		if !majority(members) {
			return
		}
		for range 4 * n {
			change := NextChange(members, limit)
			if demotesLastHost(members, change) {
				rt.Fatalf("%+v leaves no voter that may lead: %+v", change, members)
			}
			if change.Promote == "" && change.Demote == "" {
				return
			}
			for i := range members {
				switch members[i].Name {
				case change.Promote:
					members[i].IsVoter = true
				case change.Demote:
					members[i].IsVoter = false
				}
			}
			if !majority(members) {
				rt.Fatalf("%+v left no live quorum: %+v", change, members)
			}
		}
		rt.Fatalf("the changes do not converge: %+v", members)
	})
}

// demotesLastHost reports whether a change demotes the last voter that may lead, at once or after a leadership transfer.
// The demotion of a voter that is down does not count, because that voter cannot lead anyway.
func demotesLastHost(members []Member, change Change) bool {
	remaining := slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		isDemoted := m.Name == change.Demote || (m.IsLeader && change.TransferFirst)
		return isDemoted && m.Live
	})
	return hasVoterToLead(members) && !hasVoterToLead(remaining)
}

// However many witnesses there are, a voting host is never surplus if it is the only one.
func TestWitnessesLeaveRoomForAHost(t *testing.T) {
	members := parse(t, "host:votes,fit,leads")
	for witnesses := 1; witnesses <= 8; witnesses++ {
		members = append(members, parse(t, fmt.Sprintf("w%d:votes,fit,want-witness", witnesses))...)
		for _, limit := range []int{0, 1, 3, 5} {
			if change := NextChange(members, limit); change != (Change{}) {
				t.Errorf("%d witnesses, limit %d: got %+v, want no change", witnesses, limit, change)
			}
		}
	}
}

func majority(members []Member) bool { return safeWithout(members, "") }

// Voters that are cut off hold up the removal of another one only while there is a lease to lose.
func TestRemovalBesideVotersThatAreCutOff(t *testing.T) {
	for members, want := range map[string]bool{
		"a:votes,fit,leads b:votes,cut-off c:votes,live,leaving":    false,
		"a:votes,cut-off,leads b:votes,cut-off c:votes,off,leaving": true,
		"a:votes,cut-off,leads b:votes,cut-off c:votes,off":         false,
		"a:votes,cut-off,leads b:votes,off c:votes,off,leaving":     false,

		// The voters ignore the renewals of a leaving node, so node d has no lease either.
		"a:votes,cut-off,leads b:votes,cut-off c:votes,off,leaving d:votes,live,leaving": true,
	} {
		if got := safeWithout(parse(t, members), "c"); got != want {
			t.Errorf("%s: safe without c = %t, want %t", members, got, want)
		}
	}
}
