package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/placement"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

func wantedVoters(able, limit int) int { return placement.WantedVoters(able, limit) }

// checkInvariants returns an error unless every node's status is correct and as expected.
func (ct *crashTest) checkInvariants(ctx context.Context) error {
	members, others := ct.members()
	for _, n := range others {
		if err := ct.checkNonMember(ctx, n); err != nil {
			return err
		}
	}
	var first api.Status
	for i, n := range members {
		s, err := n.Status(ctx)
		if err != nil {
			return err
		}
		if err := ct.checkMember(n, s); err != nil {
			return fmt.Errorf("status of %s: %w", n, err)
		}
		if i == 0 {
			first = s
		}
		sameCluster := s.Leader == first.Leader && s.Cluster == first.Cluster
		if !sameCluster || votersOf(s) != votersOf(first) || holdersOf(s) != holdersOf(first) {
			return fmt.Errorf("%s and %s differ: %+v, %+v", members[0], n, first, s)
		}
	}
	for _, g := range first.Groups {
		for _, address := range g.Addresses {
			if err := ct.checkAddress(ctx, address, g.Holder); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNonMember returns an error unless a non-member has no lease and explains how to join.
func (ct *crashTest) checkNonMember(ctx context.Context, n *harness.Node) error {
	s, err := n.Status(ctx)
	if err != nil {
		return err
	}
	explains := slices.ContainsFunc(s.Conditions, func(c condition.Condition) bool {
		return strings.Contains(c.Message()+c.Remedy(), "vipctl join")
	})
	if !explains || s.Quorum {
		return fmt.Errorf("%s is not a member, but its status is %+v", n, s)
	}
	return nil
}

// checkMember returns an error unless a member's status is as expected.
func (ct *crashTest) checkMember(n *harness.Node, s api.Status) error {
	if !s.Quorum || s.Leader == "" {
		return fmt.Errorf("no lease, or no leader: %q", s.Conditions)
	}
	votes := 0
	for _, ns := range s.Nodes {
		want, ok := ct.wanted[ns.Name]
		switch {
		case !ok:
			return fmt.Errorf("%s is a member, but should not be", ns.Name)
		case ns.State != "alive":
			return fmt.Errorf("%s is %s", ns.Name, ns.State)
		case !roleMatches(want, ns.Role):
			return fmt.Errorf("%s should be a %s, and is a %s", ns.Name, want, ns.Role)
		case ct.moved[ns.Name] != strings.HasPrefix(ns.Address, secondAddress(ct.Node(ns.Name))+":"):
			return fmt.Errorf("%s is at %s", ns.Name, ns.Address)
		}
		if ns.Role != "learner" {
			votes++
		}
	}
	if len(s.Nodes) != len(ct.wanted) {
		return fmt.Errorf("%d members, want %v", len(s.Nodes), ct.wanted)
	}
	if votes != ct.voters() {
		return fmt.Errorf("%d voters, want %d: %+v", votes, ct.voters(), s.Nodes)
	}
	if r := s.Secret; r == nil || r.Rotation != nil || r.Outdated || len(r.OutdatedNodes) > 0 {
		return fmt.Errorf("the secret is %+v", r)
	}
	for _, g := range s.Groups {
		if !g.Settled() {
			return fmt.Errorf("%s is held by %q, assigned to %q: %s", g.Name, g.Holder, g.Assigned, g.Reason)
		}
	}
	return nil
}

// roleMatches reports whether a node with the configured role want may appear in the status with the role got.
func roleMatches(want state.Role, got string) bool {
	switch want {
	case state.Witness:
		return got == "witness" || got == "learner"
	case state.Learner:
		return got == "learner"
	case state.Voter:
		return got == "voter"
	case state.Auto:
		return got != "witness"
	}
	return true
}

// checkAddress returns an error unless only the holder's host has a group's address.
func (ct *crashTest) checkAddress(ctx context.Context, address, holder string) error {
	ip, _, _ := strings.Cut(address, "/")
	for _, n := range ct.Nodes {
		out, err := n.Host.Command(ctx, "ip", "-o", "addr", "show", "to", ip).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", n, err, out)
		}
		if has := len(out) > 0; has != (n.Name == holder) {
			return fmt.Errorf("%s is held by %s; configured on %s: %t", address, holder, n, has)
		}
	}
	return nil
}

func votersOf(s api.Status) string {
	var names []string
	for _, n := range s.Nodes {
		names = append(names, n.Name+" "+n.Role+" "+string(n.State)+" "+n.Address)
	}
	slices.Sort(names)
	return strings.Join(names, ",")
}

func holdersOf(s api.Status) string {
	var text string
	for _, g := range s.Groups {
		text += g.Name + " " + g.Holder + ","
	}
	return text
}

// secondAddress returns the alternative address of a node's host.
func secondAddress(n *harness.Node) string { return "10.9.0.8" + strings.TrimPrefix(n.Name, "node") }
