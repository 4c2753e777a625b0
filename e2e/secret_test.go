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
			err = fmt.Errorf("it says %+v", status.Rotation)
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
	w.held("web", n, web4)
	former, err := api.Call(s.Wait(), n.Client, api.TokenRequest{WithSecret: true})
	s.Must(err)
	formerOnce, err := api.Call(s.Wait(), n.Client, api.TokenRequest{})
	s.Must(err)
	first, lost, at := s.fingerprint(n), s.losses(), time.Now()

	w.step("the secret is rotated")
	_, err = api.Call(s.Wait(), missed.Client, api.SecretRotateRequest{})
	s.Must(err)
	for _, other := range s.Nodes {
		if got := s.fingerprint(other); got == first || got != s.fingerprint(n) {
			t.Errorf("%s uses the secret %s, %s the secret %s; before it was %s", other, got, n, s.fingerprint(n), first)
		}
	}
	if got := s.losses(); got != lost {
		t.Errorf("%d nodes fell silent", got-lost)
	}

	w.step("it is rotated without %s, which is off", missed)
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
	s.Await("it says that it missed the rotation, and so do the others", func(context.Context) error {
		theirs := s.status(n).Conditions
		if own := s.status(missed).Conditions; !own.Has(condition.SecretOutdated, missed.Name) || !theirs.Has(condition.SecretOutdated, missed.Name) {
			return fmt.Errorf("it says %q, and %s %q", own, n, theirs)
		}
		return nil
	})
	stranger, err := s.AddHost(s.Wait(), "stranger", harness.NodeOptions{Name: missed.Name})
	s.Must(err)
	for what, token := range map[string]api.TokenText{"a former token": former, "one for a node that was not used": formerOnce} {
		if _, err := api.Call(s.Wait(), stranger.Client, api.JoinRequest{Token: token.Token}); err == nil || !strings.Contains(err.Error(), "rotated") {
			t.Errorf("join with %s: %v", what, err)
		}
	}
	token, err := api.Call(s.Wait(), n.Client, api.TokenRequest{})
	s.Must(err)
	if _, err := api.Call(s.Wait(), stranger.Client, api.JoinRequest{Token: token.Token}); err == nil || !strings.Contains(err.Error(), "is already a member") {
		t.Errorf("join under a member's name: %v", err)
	}
	// This does not use up the token.
	result, err := api.Call(s.Wait(), missed.Client, api.JoinRequest{Token: token.Token})
	s.Must(err)
	if !result.Already {
		t.Errorf("%s is another node than before: %+v", missed, result)
	}
	if _, err := api.Call(s.Wait(), stranger.Client, api.JoinRequest{Token: token.Token}); err == nil || !strings.Contains(err.Error(), "used already") {
		t.Errorf("join with a token that was used: %v", err)
	}
	s.Must(stranger.Kill())
	w.held("web", n, web4)
	w.shorter(web4, at, undisturbedLimit)

	w.step("the leader is killed while a rotation waits, and goes on after its start")
	leader := s.leader()
	off := s.Except(leader, stranger)[0]
	s.Must(off.Kill())
	before := s.fingerprint(leader)
	waiting := make(chan error, 1)
	go func() {
		_, err := api.Call(s.Wait(), leader.Client, api.SecretRotateRequest{})
		waiting <- err
	}()
	asked := s.Except(leader, stranger, off)[0]
	s.awaitRotation(asked, off)
	for _, aborted := range []bool{true, false} {
		result, err := api.Call(s.Wait(), asked.Client, api.SecretRotateRequest{Abort: true})
		s.Must(err)
		if result.Aborted != aborted || result.Fingerprint != before {
			t.Errorf("given up: %+v; the secret was %s", result, before)
		}
	}
	if err := <-waiting; err == nil || !strings.Contains(err.Error(), "aborted") {
		t.Errorf("who waits for a rotation that is given up is told %v", err)
	}
	if _, err := api.Call(s.Within(2*time.Second), leader.Client, api.SecretRotateRequest{}); err == nil {
		t.Error("it was rotated without a node that is off")
	}
	s.Must(leader.Kill())
	for _, again := range []*harness.Node{off, leader} {
		s.Must(again.Start(s.Wait()))
	}
	s.Await("all have another secret", func(context.Context) error {
		for _, other := range []*harness.Node{off, leader, missed} {
			status, err := api.Call(s.Wait(), other.Client, api.SecretStatusRequest{})
			if err != nil || status.Rotation != nil || status.Fingerprint == before {
				return errors.Join(err, fmt.Errorf("%s: %+v", other, status))
			}
		}
		return nil
	})
}
