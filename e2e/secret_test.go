package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// awaitRotation waits until a node reports a rotation that is waiting for another node.
func (s *scenario) awaitRotation(by, waitsFor *harness.Node) {
	s.Helper()
	s.Await("the rotation waits for "+waitsFor.Name, func(ctx context.Context) error {
		status, err := api.Call(ctx, by.Client, api.SecretStatusRequest{})
		if err == nil && (status.Rotation == nil || fmt.Sprint(status.Rotation.Waiting) != "["+waitsFor.Name+"]") {
			err = fmt.Errorf("rotation = %+v", status.Rotation)
		}
		return err
	})
}

func (s *scenario) fingerprint(n *harness.Node) string {
	s.Helper()
	status, err := api.Call(s.Wait(), n.Client, api.SecretStatusRequest{})
	s.Must(err)
	return status.Fingerprint
}

// The secret is replaced without an interruption of an address. Tokens with the old one become invalid. A node that
// missed the rotation is told the reason, and returns with its data. Daemons that are killed continue the rotation
// afterwards.
func TestRotateTheSecret(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	missed := s.follower()
	n := s.Except(missed)[0]
	s.move("web", n)
	w := s.watch(web4)
	w.awaitHeld("web", n, web4)
	oldToken, err := api.Call(s.Wait(), n.Client, api.TokenRequest{WithSecret: true})
	s.Must(err)
	oldSingleUse, err := api.Call(s.Wait(), n.Client, api.TokenRequest{})
	s.Must(err)
	first := s.fingerprint(n)
	lost := s.nodeFailures()
	at := time.Now()

	w.step("the secret is rotated")
	_, err = api.Call(s.Wait(), missed.Client, api.SecretRotateRequest{})
	s.Must(err)
	for _, other := range s.Nodes {
		if got := s.fingerprint(other); got == first || got != s.fingerprint(n) {
			t.Errorf("%s uses the secret %s, %s the secret %s; before it was %s", other, got, n, s.fingerprint(n), first)
		}
	}
	if got := s.nodeFailures(); got != lost {
		t.Errorf("%d nodes were declared failed", got-lost)
	}

	w.step("the secret is rotated while %s is down", missed)
	s.Must(missed.Kill())
	rotated := make(chan error, 1)
	go func() {
		_, err := api.Call(s.Wait(), n.Client, api.SecretRotateRequest{})
		rotated <- err
	}()
	s.awaitRotation(n, missed)
	_, err = api.Call(s.Wait(), n.Client, api.SecretRotateRequest{Without: []string{missed.Name}})
	s.Must(err)
	s.Must(<-rotated)
	s.Must(missed.Start(s.Wait()))
	s.Await("all nodes report the outdated secret", func(context.Context) error {
		others := s.status(n).Conditions
		if own := s.status(missed).Conditions; !own.Has(condition.SecretOutdated, missed.Name) ||
			!others.Has(condition.SecretOutdated, missed.Name) {
			return fmt.Errorf("its own conditions = %q; those of %s = %q", own, n, others)
		}
		return nil
	})
	newcomer, err := s.AddHost(s.Wait(), "newcomer", harness.NodeOptions{Name: missed.Name})
	s.Must(err)
	for what, token := range map[string]api.TokenText{"an old token": oldToken, "an old single-use token": oldSingleUse} {
		if _, err := api.Call(s.Wait(), newcomer.Client, api.JoinRequest{Token: token.Token}); err == nil ||
			!strings.Contains(err.Error(), "rotated") {
			t.Errorf("join with %s: %v", what, err)
		}
	}
	token, err := api.Call(s.Wait(), n.Client, api.TokenRequest{})
	s.Must(err)
	_, err = api.Call(s.Wait(), newcomer.Client, api.JoinRequest{Token: token.Token})
	if err == nil || !strings.Contains(err.Error(), "is already a member") {
		t.Errorf("join under a member's name: %v", err)
	}
	// This does not use up the token.
	result, err := api.Call(s.Wait(), missed.Client, api.JoinRequest{Token: token.Token})
	s.Must(err)
	if !result.Already {
		t.Errorf("%s joined as a new node: %+v", missed, result)
	}
	_, err = api.Call(s.Wait(), newcomer.Client, api.JoinRequest{Token: token.Token})
	if err == nil || !strings.Contains(err.Error(), "used already") {
		t.Errorf("join with a token that was used: %v", err)
	}
	s.Must(newcomer.Kill())
	w.awaitHeld("web", n, web4)
	w.checkUninterrupted(web4, at)

	w.step("the leader is killed while a rotation waits, and resumes it after its restart")
	leader := s.leader()
	stopped := s.Except(leader, newcomer)[0]
	s.Must(stopped.Kill())
	before := s.fingerprint(leader)
	waiting := make(chan error, 1)
	go func() {
		_, err := api.Call(s.Wait(), leader.Client, api.SecretRotateRequest{})
		waiting <- err
	}()
	follower := s.Except(leader, newcomer, stopped)[0]
	s.awaitRotation(follower, stopped)
	for _, aborted := range []bool{true, false} {
		result, err := api.Call(s.Wait(), follower.Client, api.SecretRotateRequest{Abort: true})
		s.Must(err)
		if result.Aborted != aborted || result.Fingerprint != before {
			t.Errorf("abort = %+v; want the previous secret %s", result, before)
		}
	}
	if err := <-waiting; err == nil || !strings.Contains(err.Error(), "aborted") {
		t.Errorf("the aborted rotation returned %v, want an error that says so", err)
	}
	if _, err := api.Call(s.Within(2*time.Second), leader.Client, api.SecretRotateRequest{}); err == nil {
		t.Error("the rotation finished although a node is down")
	}
	s.Must(leader.Kill())
	for _, node := range []*harness.Node{stopped, leader} {
		s.Must(node.Start(s.Wait()))
	}
	s.Await("all nodes have the new secret", func(context.Context) error {
		for _, other := range []*harness.Node{stopped, leader, missed} {
			status, err := api.Call(s.Wait(), other.Client, api.SecretStatusRequest{})
			if err != nil || status.Rotation != nil || status.Fingerprint == before {
				return errors.Join(err, fmt.Errorf("%s: %+v", other, status))
			}
		}
		return nil
	})
}
