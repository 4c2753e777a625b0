package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/state"
)

// ask sends a request to a host's node, and returns what it is told.
func call[Out any](h *Host, r api.Request[Out]) (Out, error) {
	if _, looks := any(r).(api.StatusRequest); !looks {
		h.world.note("an operator at %s: %T%+v", h.Name, r, r)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	node := h.Node()
	if node == nil {
		var none Out
		return none, fmt.Errorf("no daemon runs on %s", h.Name)
	}
	return api.Call(ctx, node, r)
}

// refused fails the scenario unless a request was refused with a text.
func expectRefusal[Out any](h *Host, r api.Request[Out], text string) {
	if _, err := call(h, r); err == nil || !strings.Contains(err.Error(), text) {
		h.world.Fail("%T at %s, which should be refused because of %q: %v", r, h.Name, text, err)
	}
}

// warns reports whether the status at a host has a condition with the given code whose message contains text.
func warns(at *Host, code condition.Code, text string) bool {
	s, err := call(at, api.StatusRequest{})
	return err == nil && slices.ContainsFunc(s.Conditions.WithCode(code), func(c condition.Condition) bool {
		return strings.Contains(c.Message(), text)
	})
}

// role returns the role of a member according to a host, or "" if it is none.
func role(at, of *Host) string {
	s, _ := call(at, api.StatusRequest{})
	for _, n := range s.Nodes {
		if n.Name == of.Name {
			return n.Role
		}
	}
	return ""
}

// A dead voter is replaced by the fourth host, is removed, joins again and becomes a witness. Another voter is removed
// while it is alive. The holder does not notice anything.
func TestVotersAreReplaced(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		spare, leader := w.learner(), w.Leader()
		victim, other := w.Hosts(spare, leader)[0], w.Hosts(spare, leader)[1]
		w.Move("g1", leader)
		steps := make(chan struct{})
		w.background.Go(func() {
			defer close(steps)
			w.attempt(func() { w.replaceVoters(leader, spare, victim, other) })
		})
		for {
			select {
			case <-steps:
				return
			default:
				w.stays("g1", leader, 10*time.Millisecond)
			}
		}
	})
}

func (w *World) replaceVoters(leader, spare, victim, other *Host) {
	after := time.Second
	_, err := call(leader, api.VotersRequest{ReplaceAfter: &after})
	expectRefusal(leader, api.RemoveRequest{Node: victim.Name}, "alive")
	victim.Kill()
	w.Within(settleTimeout, "the spare host votes instead", func() bool { return role(leader, spare) == "voter" && role(leader, victim) == "learner" })
	victim.excuse(true)
	_, err1 := call(spare, api.RemoveRequest{Node: victim.Name, Force: true})
	if err := errors.Join(err, err1); err != nil || role(leader, victim) != "" {
		w.Fail("%s is still a member: %v", victim.Name, err)
	}
	victim.Start()
	w.Within(settleTimeout, "it says that it was removed", func() bool { return warns(victim, condition.NodeRemoved, "") })
	w.joinWith(victim, w.token(leader))
	if _, err := call(leader, api.RoleRequest{Node: victim.Name, Role: "witness"}); err != nil {
		w.Fail("%v", err)
	}
	w.Within(settleTimeout, "it is a witness", func() bool { return role(leader, victim) == "witness" })
	other.excuse(true)
	if _, err := call(leader, api.RemoveRequest{Node: other.Name, Force: true}); err != nil {
		w.Fail("%v", err)
	}
	expectRefusal(other, api.DrainRequest{Node: leader.Name, On: true}, "")
}

// A host that was removed stays out, also if it gets other labels then.
func TestRemovedHostGetsLabels(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		third.excuse(true)
		if _, err := call(leader, api.RemoveRequest{Node: third.Name, Force: true}); err != nil {
			w.Fail("%v", err)
		}
		third.Node().SetLabels(map[string]string{"rack": "b"})
		w.Sleep(10 * time.Second)
		if is := role(leader, third); is != "" {
			w.Fail("it is a %s again", is)
		}
	})
}

// So does a host that the others never reached since it joined. It can join again.
func TestJoiningHostIsRemoved(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		w.Command(third, "leave", func(ctx context.Context, node *cluster.Node) error {
			return api.Do(ctx, node, api.LeaveRequest{})
		})
		mend := w.BlockNewConnections(third)
		token := w.token(leader)
		expectRefusal(third, api.JoinRequest{Token: token}, "check that one is reachable")
		if _, err := call(leader, api.RemoveRequest{Node: third.Name, Force: true}); err != nil {
			w.Fail("%v", err)
		}
		w.Sleep(5 * time.Second)
		if is := role(leader, third); is != "" {
			w.Fail("it is a %s again", is)
		}
		mend()
		w.joinWith(third, token)
	})
}

// A token names a member that is dead, and one that is cut off from the others and does not know the token. A third one accepts it.
func TestTokenAtACutOffMember(t *testing.T) {
	Play(t, Setup{Hosts: 6, Groups: 1}, func(w *World) {
		cut, maker, late := w.Host("a"), w.Host("b"), w.Host("f")
		w.Command(late, "leave", func(ctx context.Context, node *cluster.Node) error {
			return api.Do(ctx, node, api.LeaveRequest{})
		})
		w.cut([]*Host{cut}, w.Hosts(cut, late), true)
		w.Within(settleTimeout, "another host leads", func() bool { l := w.Leader(); return l != nil && l != cut })
		token, err := call(maker, api.TokenRequest{})
		if err != nil {
			w.Fail("%v", err)
		}
		maker.Stop()
		if !late.tryFor(joinTimeout, "join", func(ctx context.Context, node api.Daemon) error {
			_, err := api.Call(ctx, node, api.JoinRequest{Token: token.Token})
			return err
		}) {
			w.Fail("nobody accepts the token")
		}
	})
}

// One of two voters leaves: the leader, or the other one. The remaining host keeps its group.
func TestOneOfTwoLeaves(t *testing.T) {
	for _, leads := range []bool{true, false} {
		Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
			w.Within(settleTimeout, "there is a leader", func() bool { return w.Leader() != nil })
			leaves := w.Leader()
			if !leads {
				leaves = w.Hosts(leaves)[0]
			}
			stays := w.Hosts(leaves)[0]
			w.Move("g1", stays)
			leaves.excuse(true)
			if _, err := call(leaves, api.LeaveRequest{}); err != nil {
				w.Fail("%v", err)
			}
			w.stays("g1", stays, 5*time.Second)
		})
	}
}

// A host is still writing an earlier entry when the leader removes it, so Raft never tells it that it leaves.
func TestSlowHostLeaves(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, slow := roles(w)
		slow.excuse(true)
		w.Command(slow, "leave", func(ctx context.Context, node *cluster.Node) error {
			_, err := node.Leave(ctx, api.LeaveRequest{}, func(step string) {
				if step == "leaving the cluster" {
					slow.SlowDisk(200 * time.Millisecond)
					_, _ = call(leader, api.SpecRequest{Consistent: true}) // which writes an entry
				}
			})
			return err
		})
	})
}

// A host that is cut off cannot leave, because nobody hears it. It stays a member, and takes groups again when it is back.
func TestLeaveThatFails(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, stays := roles(w)
		mend := w.Isolate(stays)
		w.Sleep(time.Second)
		expectRefusal(stays, api.LeaveRequest{}, "leave the cluster")
		mend()
		w.Rejoined()
		w.Move("g1", stays)
	})
}

// A host hears late that another one may hold groups again. It refuses no command for what was true before.
func TestCommandsAtAHostThatLags(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, lags := roles(w)
		drain := func(at, h *Host, on bool) {
			if _, err := call(at, api.DrainRequest{Node: h.Name, On: on}); err != nil {
				w.Fail("%v", err)
			}
		}
		drain(lags, lags, true)
		drain(lags, leader, true)
		w.Delay([]*Host{leader}, []*Host{lags}, 30*time.Millisecond)
		drain(leader, leader, false)
		drain(lags, holder, true)
		drain(leader, lags, false)
		w.Move("g1", lags)
	})
}

// The only voter is removed, and an operator wanted the other host not to vote. It does so now, since nobody else can.
func TestOnlyLearnerRemains(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.Within(settleTimeout, "there is a leader", func() bool { return w.Leader() != nil })
		voter := w.Leader()
		learner := w.Hosts(voter)[0]
		if _, err := call(voter, api.RoleRequest{Node: learner.Name, Role: "learner"}); err != nil {
			w.Fail("%v", err)
		}
		voter.excuse(true)
		// This takes two changes of the voters, each of which waits for a lease.
		w.Command(learner, "remove "+voter.Name, func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.RemoveRequest{Node: voter.Name, Force: true})
			return err
		})
		w.Within(settleTimeout, "the other host leads", func() bool { return w.Leader() == learner })
		w.Move("g1", learner)
	})
}

// One direction between the leader and another host fails. Soon the third one leads, the status says what fails, and
// groups can move to the host that the former leader did not hear, or did not reach.
func TestLeaderAndHostDoNotHearEachOther(t *testing.T) {
	for _, toLeader := range []bool{false, true} {
		t.Run(fmt.Sprintf("to the leader %v", toLeader), func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, holder, apart := roles(w)
				from, to := leader, apart
				if toLeader {
					from, to = apart, leader
				}
				mend := w.CutDirection([]*Host{from}, []*Host{to})
				w.Within(2*time.Second, "the third host leads", func() bool { return w.Leader() == holder })
				text := to.Name + " is not receiving UDP packets: none arrive from " + from.Name
				w.Within(5*time.Second, "the status says what fails", func() bool { return warns(holder, condition.UDPBlocked, text) })
				w.Move("g1", apart)
				w.stays("g1", apart, time.Second)
				mend()
				w.Within(settleTimeout, "the status no longer says so", func() bool { return !warns(holder, condition.UDPBlocked, text) })
			})
		})
	}
}

// A host that is cut off says what it knows, which may be old. It does not claim that nothing is newer, or that anything is as an
// operator wants it.
func TestCutOffHostKnowsNothingNew(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for _, h := range w.Hosts() {
			mend := w.Isolate(h)
			w.Sleep(time.Second)
			if _, err := call(h, api.SpecRequest{}); err != nil {
				w.Fail("%v", err)
			}
			expectRefusal(h, api.SpecRequest{Consistent: true}, "")
			limit := 0
			expectRefusal(h, api.ApplyRequest{Groups: groupsOf(w.setup)}, "quorum")
			expectRefusal(h, api.PauseRequest{}, "quorum")
			expectRefusal(h, api.MoveRequest{Group: "g1", Auto: true}, "quorum")
			expectRefusal(h, api.RoleRequest{Node: h.Name, Role: "auto"}, "quorum")
			expectRefusal(h, api.VotersRequest{Limit: &limit}, "quorum")
			expectRefusal(h, api.RemoveRequest{Node: "z"}, "quorum")
			mend()
			w.Sleep(5 * time.Second)
		}
	})
}

// Gossip takes many seconds to notice that a host has died. The operator need not wait for that.
func TestRemoveAHostThatHasJustDied(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		dead := w.learner()
		dead.excuse(true)
		dead.PowerOff()
		w.Sleep(2 * state.LAN.Lease)
		if _, err := call(w.Leader(), api.RemoveRequest{Node: dead.Name}); err != nil {
			w.Fail("%v", err)
		}
	})
}
