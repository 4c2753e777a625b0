package world

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// setPriority changes the priority of g1, and returns the revision that this has replaced.
func (w *World) setPriority(at *Host, priority int) (replaced uint64) {
	current := mustCall(at, api.SpecRequest{Consistent: true})
	current.Groups[0].Priority = priority
	w.apply(at, current.Groups...)
	return current.Revision
}

func (w *World) expectPriority(at *Host, want int) {
	if got := mustCall(at, api.SpecRequest{}).Groups[0].Priority; got != want {
		w.Fail("g1 has the priority %d on %s, want %d", got, at.Name, want)
	}
}

func TestRemovalOfAServedAddressNeedsConsent(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		host := w.Host("a")
		holder := w.Holder("g2")
		onlyFirst := groupsOf(w.setup)[:1]
		renumbered := groupsOf(w.setup)[1:]
		renumbered[0].Addresses[0].Prefix = netip.MustParsePrefix("10.0.1.22/24")
		backup := mustCall(host, api.BackupRequest{})
		backup.Groups = onlyFirst
		expectRefusal(host, api.ApplyRequest{Groups: onlyFirst}, "10.0.1.2/24")
		expectRefusal(host, api.ApplyRequest{Groups: renumbered, Partial: true}, "10.0.1.2/24")
		expectRefusal(host, api.RestoreRequest{Backup: backup}, "10.0.1.2/24")
		if plan := mustCall(host, api.ApplyRequest{Groups: onlyFirst, DryRun: true}); len(plan.Warnings) != 1 {
			w.Fail("a dry run warns of %q, want the removal", plan.Warnings)
		}
		w.stays("g2", holder, time.Second)

		w.note("a confirmation holds only for the change that the operator has seen")
		_, err := call(host, api.ApplyRequest{Groups: onlyFirst})
		removal, _ := errors.AsType[*api.RemovalError](err)
		w.setPriority(host, 7)
		expectRefusal(host, api.ApplyRequest{Groups: onlyFirst, Prune: true, Revision: &removal.Revision}, "concurrently")

		w.note("an address that changes its group, or that has never been served, needs no consent")
		merged := groupsOf(w.setup)
		merged[0].Addresses = append(merged[0].Addresses, merged[1].Addresses...)
		merged[1].Name, merged[1].Nodes, merged[1].Addresses = "parked", []string{"z"}, renumbered[0].Addresses
		mustCall(host, api.ApplyRequest{Groups: merged, Force: true})
		mustCall(host, api.ApplyRequest{Groups: merged[:1]})
		w.Settle()
	})
}

// Earlier specifications belong to the cluster, so they survive everything that the current one does.
func TestRollbackOnAHostThatNeverSawTheRevision(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 1, LogBytes: 1000}, func(w *World) {
		leader, _, third := roles(w)
		first := w.setPriority(leader, 1)
		w.setPriority(leader, 2)
		w.setPriority(leader, 3)
		mustCall(leader, api.SecretRotateRequest{})
		w.Reinstall(third, leader)
		w.rebootAll()
		w.Rejoined()

		mustCall(third, api.RollbackRequest{DryRun: true})
		w.expectPriority(third, 3)
		mustCall(third, api.RollbackRequest{})
		w.expectPriority(third, 2)
		mustCall(third, api.RollbackRequest{To: first})
		w.expectPriority(third, formedPriority)
		newest := mustCall(third, api.RevisionsRequest{}).Revisions[0]
		if !strings.HasSuffix(newest.Change, "group g1 changed (priority 2 → 100)") {
			w.Fail("the last change is described as %q", newest.Change)
		}
	})
}

func TestRevisionsAreBounded(t *testing.T) {
	Play(t, Setup{Hosts: 1, Groups: 1}, func(w *World) {
		host := w.Host("a")
		first := w.setPriority(host, 1)
		for priority := range state.MaxRevisions {
			w.setPriority(host, 2+priority)
		}
		if kept := mustCall(host, api.RevisionsRequest{}).Revisions; len(kept) != state.MaxRevisions {
			w.Fail("the cluster keeps %d revisions, want %d", len(kept), state.MaxRevisions)
		}
		expectRefusal(host, api.RollbackRequest{To: first}, "has no revision")
	})
}

func TestWitnessCannotPlantARevision(t *testing.T) {
	need.Time(t)
	for name, forge := range map[string]func(*state.State){
		"altered": func(s *state.State) {
			s.Revisions[0].Content = strings.Replace(s.Revisions[0].Content, "10.0.1.1/", "10.0.1.99/", 1)
		},
		"withheld": func(s *state.State) { s.Revisions = s.Revisions[1:] },
		"unlisted": func(s *state.State) {
			s.Revisions = s.Revisions[1:]
			s.Signature.Revisions = s.Signature.Revisions[1:]
		},
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				host := w.Host("a")
				w.setPriority(host, 1)
				w.setPriority(host, 2)
				w.compromise(w.Host("c")).install(forge)
				w.Sleep(10 * time.Second)
				expectRefusal(host, api.RollbackRequest{Force: true}, "no earlier specification")
				w.expectPriority(host, 2)
			})
		})
	}
}

// A host that has accepted no specification must not pass that off as an empty one, with which an operator would erase the
// cluster's.
func TestHostWithoutASpecificationOffersNone(t *testing.T) {
	Play(t, Setup{Hosts: 3, Witness: true}, func(w *World) {
		host := w.Host("a")
		unsigned := groupsOf(Setup{Groups: 1})
		w.compromise(w.Host("c")).commit(state.Command{SetGroups: &state.SetGroups{Groups: unsigned}})
		w.Sleep(10 * time.Second)
		const remedy = "vipctl get --rejected"
		expectRefusal(host, api.SpecRequest{}, remedy)
		expectRefusal(host, api.BackupRequest{}, remedy)
		expectRefusal(host, api.ApplyRequest{Partial: true, Delete: []string{"other"}}, remedy)
		expectRefusal(host, api.ApplyRequest{}, "10.0.1.1/24")
		w.expectNoHolder("g1", "no host has signed it")

		reviewed := mustCall(host, api.SpecRequest{Rejected: true})
		mustCall(host, api.ApplyRequest{Groups: reviewed.Groups})
		w.Within(settleTimeout, "g1 is served", func() bool { return w.Holder("g1") != nil })
	})
}

// After a start without a quorum, the log has not been applied. A host still knows what it has accepted, and a witness admits
// that it does not.
func TestSpecificationAfterAStartWithoutQuorum(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		host, witness := w.Host("a"), w.Host("c")
		for _, h := range w.hosts {
			h.PowerOff()
		}
		host.Start()
		w.expectPriority(host, formedPriority)
		host.PowerOff()
		witness.Start()
		expectRefusal(witness, api.SpecRequest{}, "has not received")
	})
}

// A host that has missed the last change before an upgrade keeps an older specification than the log has. Applying that one
// removes what the other hosts would serve, so it must not pass as no change.
func TestRejectedGroupsAreNotRemovedSilently(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		host := w.Host("a")
		newer := groupsOf(Setup{Groups: 2})
		w.compromise(w.Host("c")).commit(state.Command{SetGroups: &state.SetGroups{Groups: newer}})
		w.Sleep(10 * time.Second)
		kept := mustCall(host, api.SpecRequest{}).Groups
		expectRefusal(host, api.ApplyRequest{Groups: kept}, "10.0.1.2/24")
		if result := mustCall(host, api.ApplyRequest{Groups: kept, Prune: true}); !strings.Contains(result.Diff.Summary(), "g2") {
			w.Fail("apply reports %q, want the removal of g2", result.Diff.Summary())
		}
	})
}
