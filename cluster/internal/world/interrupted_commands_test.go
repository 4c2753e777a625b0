package world

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/need"
)

// interruptedCommand is a command that takes several steps.
type interruptedCommand struct {
	name string
	// begin prepares the command. The command concerns target, and at is another member.
	begin func(w *World, at, target *Host) (command func() error)
	// isDone reports whether the command has had its effect.
	isDone func(w *World, at, target *Host) bool
}

// send returns a command that sends a request to a host.
func send[Out any](h *Host, request api.Request[Out]) func() error {
	return func() error {
		_, err := callWithin(joinTimeout, h, request)
		return err
	}
}

// joinWithAnyToken returns a command that joins a host, and fetches a new token when the error message asks for one.
func joinWithAnyToken(at, joining *Host) func() error {
	var token api.TokenText
	return func() (err error) {
		if token.Token == "" {
			if token, err = call(at, api.TokenRequest{}); err != nil {
				return err
			}
		}
		err = send(joining, api.JoinRequest{Token: token.Token})()
		if err != nil && strings.Contains(err.Error(), "vipctl token") {
			token = api.TokenText{}
		}
		return err
	}
}

func isMember(_ *World, at, target *Host) bool {
	return nodeStatus(at, target).State == api.Alive && hasLease(target)
}

// isGone reports whether the cluster has forgotten a host, and the host says how to join again.
func isGone(_ *World, at, target *Host) bool {
	explains := warns(target, condition.NotInCluster, "") || warns(target, condition.NodeRemoved, "")
	return hasLease(at) && role(at, target) == "" && explains
}

var interruptedCommands = []interruptedCommand{
	{"join", func(_ *World, at, target *Host) func() error {
		mustCall(target, api.LeaveRequest{})
		return joinWithAnyToken(at, target)
	}, isMember},

	{"leave", func(_ *World, _, target *Host) func() error { return send(target, api.LeaveRequest{}) }, isGone},

	{"remove", func(_ *World, at, target *Host) func() error {
		return send(at, api.RemoveRequest{Node: target.Name, Force: true})
	}, isGone},

	{"role", func(_ *World, at, target *Host) func() error {
		return send(at, api.RoleRequest{Node: target.Name, Role: "learner"})
	}, func(_ *World, at, target *Host) bool { return role(at, target) == "learner" }},

	{"secret rotate", func(_ *World, at, _ *Host) func() error {
		return send(at, api.SecretRotateRequest{})
	}, func(w *World, _, _ *Host) bool {
		return !slices.ContainsFunc(w.hosts, func(h *Host) bool {
			status, err := call(h, api.StatusRequest{})
			return err != nil || !status.Quorum || status.Secret.Rotation != nil || status.Secret.Outdated
		})
	}},

	{"restore", func(_ *World, at, _ *Host) func() error {
		backup := mustCall(at, api.BackupRequest{})
		backup.LastGeneration = 5000 // as if the backup came from an older cluster
		return send(at, api.RestoreRequest{Backup: backup})
	}, func(w *World, at, _ *Host) bool { return w.Holder("g1") != nil && hasLease(at) }},

	{"recover", func(w *World, at, _ *Host) func() error {
		request := api.RecoverRequest{Yes: true, DownFor: time.Hour}
		for _, lost := range w.Hosts(at) {
			lost.PowerOff()
			request.Lost = append(request.Lost, lost.Name)
		}
		w.Sleep(5 * time.Second)
		return func() error {
			if err := send(at, request)(); err != nil && !strings.Contains(err.Error(), "nothing to recover") {
				return err
			}
			return nil
		}
	}, func(_ *World, at, _ *Host) bool { return at.Holds("g1") }},
}

// A daemon crashes during a command. Repeating the command completes it.
func TestInterruptedCommands(t *testing.T) {
	need.Time(t)
	for seed := range searchSeeds([]uint64{1, 2, 3}) {
		for _, c := range interruptedCommands {
			replay := labelWithReplay(t.Name()+"/"+strings.ReplaceAll(c.name, " ", "_"), seed)
			t.Run(fmt.Sprint(c.name, " seed ", seed), func(t *testing.T) {
				run(t, Setup{Hosts: 3 + int(seed%2), Groups: 1, Seed: seed}, func(w *World) {
					w.judgeOnlySafety()
					order := rand.Perm(len(w.hosts))
					at, target := w.hosts[order[0]], w.hosts[order[1]]
					command := c.begin(w, at, target)
					w.interrupt(command, at, target, w.Leader())
					w.Within(2*settleTimeout, c.name+" has had its effect", func() bool { return c.isDone(w, at, target) })
					w.Settle()
				}).report(t, replay)
			})
		}
	}
}

// The same holds for the commands that create and dissolve a cluster.
func TestInterruptedInit(t *testing.T) {
	for seed := range uint64(8) {
		playFromScratch(t, Setup{Hosts: 1, Groups: 1, Seed: seed}, func(w *World) {
			h := w.Host("a")
			h.Start()
			w.interrupt(send(h, api.InitRequest{Profile: "wan"}), h)
			w.Within(settleTimeout, "the cluster has the profile", func() bool {
				status, err := call(h, api.StatusRequest{})
				return err == nil && status.Quorum && status.Profile.Name == "wan"
			})
			w.interrupt(send(h, api.LeaveRequest{Force: true}), h)
			w.Within(settleTimeout, "the cluster is gone", func() bool { return warns(h, condition.NotInCluster, "") })
		})
	}
}

// interrupt begins a command, crashes and restarts one of the victims, and repeats the command until it succeeds.
func (w *World) interrupt(command func() error, victims ...*Host) {
	victims = slices.DeleteFunc(victims, func(h *Host) bool { return h == nil || h.Node() == nil })
	for _, h := range victims {
		h.SlowDisk(5 * time.Millisecond) // so that there is time between the steps
	}
	first := w.inBackground(func() { _ = command() })
	w.Sleep(rand.N(20 * time.Millisecond << rand.N(7)))
	crash := []func(*World, *Host) func(){kill, powerOff}[rand.N(2)]
	w.failFor(0, crash, victims[rand.N(len(victims))])
	<-first
	for deadline := time.Now().Add(2 * time.Minute); ; w.Sleep(time.Second) {
		err := command()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			w.Fail("the command never succeeds: %v", err)
		}
	}
}
