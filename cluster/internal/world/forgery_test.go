package world

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/e2e/need"
)

// forger is a compromised witness. It poses as the leader of the next term, without an election.
type forger struct {
	*World
	thief
	witness *Host
}

func (w *World) compromise(witness *Host) forger { return forger{w, w.stealKeys(witness), witness} }

// log returns the replicated state, which the witness has on its disk, and the end of the log.
func (f forger) log() *membership.RecoveryBase {
	f.Sleep(100 * time.Millisecond) // until the leader has announced its last commit, which appends an entry
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	leader := f.awaitLeader(f.witness)
	calls := trust.NewCallClient(f.stealKeys(leader).credentials, "")
	defer calls.Close()
	base, err := membership.FetchLogState(ctx, calls, &state.Node{Name: leader.Name, Address: leader.ip.String() + ":7957"})
	if err != nil {
		f.Fail("read the log: %v", err)
	}
	return base
}

// toHosts sends a request to the Raft of both hosts.
func (f forger) toHosts(send func(*raft.NetworkTransport, raft.RPCHeader, raft.ServerAddress) (bool, error)) {
	transport := raft.NewNetworkTransport(&thiefStream{f.credentials, make(chan struct{})}, 1, time.Second, io.Discard)
	defer transport.Close()
	defer transport.CloseStreams()
	header := raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(f.witness.Name), Addr: []byte(f.witness.ip.String() + ":7957"),
	}
	for _, h := range f.Hosts(f.witness) {
		if ok, err := send(transport, header, raft.ServerAddress(h.ip.String()+":7957")); !ok {
			f.Fail("%s has not taken the forgery, so this test proves nothing: %v", h.Name, err)
		}
	}
}

// commit gets a command into the hosts' logs.
func (f forger) commit(cmd state.Command) {
	data, _ := cmd.Encode()
	end := f.log().Position
	entry := &raft.Log{Index: end.Index + 1, Term: end.Term + 1, Type: raft.LogCommand, Data: data}
	f.toHosts(func(t *raft.NetworkTransport, header raft.RPCHeader, to raft.ServerAddress) (bool, error) {
		var response raft.AppendEntriesResponse
		err := t.AppendEntries("", to, &raft.AppendEntriesRequest{
			RPCHeader: header, Term: entry.Term, PrevLogEntry: end.Index, PrevLogTerm: end.Term,
			LeaderCommitIndex: entry.Index, Entries: []*raft.Log{entry},
		}, &response)
		return response.Success, err
	})
}

// install replaces the hosts' state with a changed snapshot.
func (f forger) install(change func(*state.State)) {
	base := f.log()
	index := base.Position.Index + 1
	base.State.Index = index
	change(base.State)
	var snapshot bytes.Buffer
	_ = base.State.Encode(&snapshot)
	var voters raft.Configuration
	for _, name := range base.State.Voters.Names {
		address := raft.ServerAddress(base.State.Nodes[name].Address)
		voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(name), Address: address})
	}
	f.toHosts(func(t *raft.NetworkTransport, header raft.RPCHeader, to raft.ServerAddress) (bool, error) {
		var response raft.InstallSnapshotResponse
		err := t.InstallSnapshot("", to, &raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: base.Position.Term + 1,
			LastLogIndex: index, LastLogTerm: base.Position.Term + 1, Size: int64(snapshot.Len()),
			Configuration: raft.EncodeConfiguration(voters), ConfigurationIndex: base.State.Voters.Index,
		}, &response, bytes.NewReader(snapshot.Bytes()))
		return response.Success, err
	})
}

// Each forgery gives g1 a second address, which an earlier specification really had.
func TestWitnessCannotConfigureHosts(t *testing.T) {
	need.Time(t)
	forbidden := netip.MustParsePrefix("10.0.1.99/24")
	asEntry := func(f forger, s state.Specification) {
		set := &state.SetGroups{Sign: state.Sign{Replaces: f.log().State.SignedAt, Signature: s.Signature}}
		for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
			set.Groups = append(set.Groups, *s.Groups[name])
		}
		f.commit(state.Command{SetGroups: set})
	}
	asSnapshot := func(f forger, s state.Specification) {
		f.install(func(forged *state.State) {
			forged.Groups = s.Groups
			forged.Signature = s.Signature
			forged.SpecIndex = forged.Index
		})
	}
	for way, send := range map[string]func(forger, state.Specification){"entry": asEntry, "snapshot": asSnapshot} {
		for name, signature := range map[string]func(old, current state.Signature) state.Signature{
			"unsigned":   func(_, _ state.Signature) state.Signature { return state.Signature{} },
			"altered":    func(_, current state.Signature) state.Signature { return current },
			"replayed":   func(old, _ state.Signature) state.Signature { return old },
			"renumbered": func(old, _ state.Signature) state.Signature { old.Serial += 1000; return old },
		} {
			t.Run(name+" "+way, func(t *testing.T) {
				Play(t, pairWithWitness, func(w *World) {
					holder, other := w.Host("a"), w.Host("b")
					f := w.compromise(w.Host("c"))
					groups := groupsOf(w.setup)
					groups[0].Addresses = append(groups[0].Addresses, state.Address{Prefix: forbidden, Interface: "eth0"})
					mustCall(holder, api.ApplyRequest{Groups: groups})
					forged := f.log().State.Specification()
					w.apply(holder, groupsOf(w.setup)...)
					w.Move("g1", holder)
					w.Sleep(time.Second)
					forged.Signature = signature(forged.Signature, f.log().State.Signature)

					send(f, forged)
					w.stays("g1", holder, 10*time.Second)
					w.expectGoodSpecification(true, holder, other)
					crashAndRestart(other)
					w.Sleep(20 * time.Second)
					w.Move("g1", other)
					w.expectGoodSpecification(true, holder, other)
					if h := w.holder(forbidden.Addr()); h != nil {
						w.Fail("%s serves the forged address", h.Name)
					}

					mustCall(holder, api.EvictRequest{Node: f.witness.Name})
					w.stays("g1", other, time.Second)
					w.expectGoodSpecification(false, holder, other)
				})
			})
		}
	}
}

// expectGoodSpecification checks that hosts act on the scenario's own specification, and what their status says.
func (w *World) expectGoodSpecification(isRejecting bool, hosts ...*Host) {
	for _, h := range hosts {
		groups := mustCall(h, api.SpecRequest{}).Groups
		if len(groups) != w.setup.Groups || len(groups[0].Addresses) != 1 {
			w.Fail("%s acts on %+v", h.Name, groups)
		}
		status := w.statusAt(h)
		says := slices.ContainsFunc(status.Conditions, func(c condition.Condition) bool { return c.Code == condition.SpecRejected })
		if says != isRejecting || (isRejecting && status.Health != api.Critical) {
			w.Fail("the status of %s is %v, with %v", h.Name, status.Health, status.Conditions)
		}
	}
}

// A group that a forgery has deleted stays up, and applying the same specification again repairs the log.
func TestApplyReplacesAForgery(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, other := w.Host("a"), w.Host("b")
		w.Move("g1", holder)
		w.Sleep(time.Second)
		w.compromise(w.Host("c")).commit(state.Command{SetGroups: &state.SetGroups{}})
		w.stays("g1", holder, 10*time.Second)
		kept := mustCall(other, api.SpecRequest{})
		mustCall(other, api.ApplyRequest{Groups: kept.Groups, Revision: &kept.Revision})
		w.Settle()
		w.expectGoodSpecification(false, holder, other)
	})
}

// The witness plants a rotation to the secret that is in use, as the end of its own eviction. Its keys must not survive.
func TestWitnessCannotFakeItsEviction(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		host, witness := w.Host("a"), w.Host("c")
		keys, calls := w.witnessKeys(witness)
		calls.Close()
		madeUp := trust.NewSecret()
		link, _ := trust.Succession(madeUp, trust.NewSecret())
		f := w.compromise(witness)
		f.install(func(forged *state.State) {
			forged.Trust.Current = ""
			forged.Trust.Rotation = &state.Rotation{Phase: state.PhaseUse, Next: keys.Fingerprint(), Key: madeUp.Public(), Link: link}
			forged.Trust.Eviction = &state.Eviction{Nodes: []string{witness.Name}, Secret: keys.Fingerprint()}
		})
		witness.PowerOff()
		w.Sleep(5 * time.Second)
		if _, err := callWithin(time.Minute, host, api.EvictRequest{Node: witness.Name}); err != nil {
			w.Fail("evict: %v", err)
		}
		for _, h := range w.Hosts(witness) {
			if mustCall(h, api.SecretStatusRequest{}).Fingerprint == keys.Fingerprint() {
				w.Fail("%s still uses the secret from which the witness has its keys", h.Name)
			}
		}
	})
}

// A witness can hide the specification from a new host, which then signs the one in its node file. That must not replace a
// later one.
func TestFirstSpecificationCannotFollowAnother(t *testing.T) {
	Play(t, Setup{Hosts: 3}, func(w *World) {
		host := w.Host("a")
		groups := groupsOf(Setup{Groups: 1})
		mustCall(host, api.ApplyRequest{Groups: groups, Revision: new(uint64)})
		w.mu.Lock()
		member := host.memberStatus().member
		w.mu.Unlock()
		if serial := member.View().Signature.Serial; serial != 1 {
			w.Fail("the first specification has the serial number %d, want the lowest", serial)
		}
	})
}

// A host that has only ever had the next secret verifies a specification from before the rotation.
func TestHostJoinsAfterARotation(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		mustCall(leader, api.SecretRotateRequest{})
		w.stays("g1", holder, time.Second)
		w.Reinstall(third, leader)
		w.Sleep(5 * time.Second)
		w.Move("g1", third)
		w.expectGoodSpecification(false, w.Hosts()...)
	})
}

// A recovery can lose the signature that spent a token. A host that still has it must accept the recovered specification.
func TestRecoveryLosesASpentToken(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, other, survivor := roles(w)
		survivor.PowerOff()
		mustCall(leader, api.TokenRevokeRequest{ID: mustCall(leader, api.TokenRequest{}).ID})
		w.Sleep(time.Second)
		leader.PowerOff()
		other.PowerOff()
		survivor.Start()
		w.Sleep(5 * time.Second)
		mustCall(survivor, api.RecoverRequest{Lost: []string{leader.Name, other.Name}, DownFor: time.Hour, Yes: true})
		w.Settle()
		other.Start()
		w.Sleep(5 * time.Second)
		w.joinWith(other, w.token(survivor))
		w.expectGoodSpecification(false, survivor, other)
	})
}

func TestWitnessCannotReviveAToken(t *testing.T) {
	need.Time(t)
	for name, spend := range map[string]func(w *World, at, witness *Host) (token string){
		"its own": func(w *World, at, witness *Host) string {
			mustCall(witness, api.LeaveRequest{})
			token := w.token(at)
			w.joinWith(witness, token)
			return token
		},
		"a host's": func(w *World, at, _ *Host) string {
			mustCall(w.Host("b"), api.LeaveRequest{})
			token := w.token(at)
			w.joinWith(w.Host("b"), token)
			return token
		},
		"revoked": func(_ *World, at, _ *Host) string {
			token := mustCall(at, api.TokenRequest{Reusable: true})
			mustCall(at, api.TokenRevokeRequest{ID: token.ID})
			return token.Token
		},
		"expired": func(w *World, at, _ *Host) string {
			token := mustCall(at, api.TokenRequest{TTL: time.Second})
			w.Sleep(3 * time.Second)
			return token.Token
		},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				host, witness := w.Host("a"), w.Host("c")
				token, _ := trust.ParseToken(spend(w, host, witness))
				w.Sleep(time.Second)
				f := w.compromise(witness)
				f.install(func(forged *state.State) {
					forged.Signature.SpentTokens = nil
					for i, t := range forged.Trust.Tokens {
						forged.Trust.Tokens[i] = state.Token{ID: t.ID, Hash: t.Hash, Expires: time.Now().Add(time.Hour)}
					}
				})
				w.Sleep(10 * time.Second)

				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				request := membership.TokenRequest{Attempt: "again", Node: "z", MaxCommandVersion: state.CommandVersion}
				_, err := membership.RedeemToken(ctx, f.dial, token, request, func(string) {})
				if err == nil || !strings.Contains(err.Error(), "make a new one") {
					w.Fail("the witness asks for the secret: got error %v, want a refusal", err)
				}
			})
		})
	}
}
