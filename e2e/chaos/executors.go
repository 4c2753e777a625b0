package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// executor injects and repairs one kind of fault. An injection may fail, for example when an operator's command finds no
// quorum, and the fault is then repaired anyway. A repair is retried until it succeeds, so it must be idempotent.
type executor struct {
	inject, repair func(ctx context.Context, a *arena, f Fault) error
}

// executors maps each kind of fault to its executor.
var executors = map[string]executor{
	"kill -9":               {onNode((*arena).kill), onNode((*arena).revive)},
	"kill -9 of the leader": {killLeader, reviveLeader},
	"SIGSTOP":               {onNode((*arena).suspend), onNode((*arena).resume)},
	"planned restart":       {onNode((*arena).terminate), onNode((*arena).revive)},
	"restart under a hold":  {onNode((*arena).terminateUnderHold), onNode((*arena).revive)},
	"leave and join":        {onNode((*arena).leave), onNode((*arena).rejoin)},
	"cable cut":             onCable((*lab.Port).Cut),
	"cable pulled":          onCable((*lab.Port).CutCarrier),
	"inbound cut":           onCable((*lab.Port).CutInbound),
	"outbound cut":          onCable((*lab.Port).CutOutbound),
	"throttled link":        onCable(func(p *lab.Port) error { return p.Throttle(60_000) }),
	"frame loss":            {loseFrames, repairCable},
	"delay":                 onImpairment(delayed),
	"reordering":            onImpairment(reordered),
	"duplication":           onImpairment(duplicated),
	"partition":             {partition, heal},
	"full disk":             {onNode((*arena).fillDisk), onNode((*arena).emptyDisk)},
	"drain":                 {drain(true), drain(false)},
	"move":                  {move, noRepair},
	"learner":               {role("learner"), role("auto")},
	"three voters":          {voters(3), voters(0)},
	"pause":                 {pause(true), pause(false)},
	"profile wan":           {profile(state.WAN), profile(state.LAN)},
	"secret rotated":        {command(rotate), command(awaitRotation)},
	"upgrade":               {upgrade, upgraded},
	"downgrade":             {downgrade, upgraded},
	"keepalived killed":     {onPeer((*peer).kill), onPeer((*peer).revive)},
	"keepalived stopped":    {onPeer((*peer).stop), onPeer((*peer).revive)},
	"peer's cable cut":      onCable((*lab.Port).Cut),
}

func noRepair(context.Context, *arena, Fault) error { return nil }

// onNode adapts an action on a node to one half of an executor.
func onNode(do func(a *arena, ctx context.Context, n *harness.Node) error) func(context.Context, *arena, Fault) error {
	return func(ctx context.Context, a *arena, f Fault) error { return do(a, ctx, a.Node(f.Target)) }
}

func onPeer(do func(*peer, context.Context) error) func(context.Context, *arena, Fault) error {
	return func(ctx context.Context, a *arena, f Fault) error { return do(a.peer(f.Target), ctx) }
}

// onCable returns the executor for a fault in a host's cable.
func onCable(do func(*lab.Port) error) executor {
	return executor{func(_ context.Context, a *arena, f Fault) error { return do(a.Lab.Host(f.Target).Port) }, repairCable}
}

func repairCable(_ context.Context, a *arena, f Fault) error { return a.Lab.Host(f.Target).Repair() }

func loseFrames(_ context.Context, a *arena, f Fault) error {
	return a.Lab.Host(f.Target).DropFrames(uint32(f.Value))
}

// onImpairment returns the executor for a fault that delays, reorders or duplicates the frames on a host's cable.
func onImpairment(how func(value int) lab.Impairment) executor {
	inject := func(_ context.Context, a *arena, f Fault) error { return a.Lab.Host(f.Target).Impair(how(f.Value)) }
	return executor{inject, repairCable}
}

func delayed(value int) lab.Impairment {
	d := time.Duration(value) * ms
	return lab.Impairment{Delay: d, Jitter: d / 3}
}

func reordered(value int) lab.Impairment {
	return lab.Impairment{Delay: 20 * ms, Jitter: 20 * ms, Reorder: uint32(value)}
}

// duplicated duplicates frames. The delay makes a duplicate arrive after the original command has completed.
func duplicated(value int) lab.Impairment {
	return lab.Impairment{Delay: 10 * ms, Duplicate: uint32(value)}
}

func partition(_ context.Context, a *arena, f Fault) error {
	var sides [][]*lab.Host
	for _, names := range f.Sides {
		var side []*lab.Host
		for _, name := range names {
			side = append(side, a.Lab.Host(name))
		}
		sides = append(sides, side)
	}
	return a.Lab.Partition(sides...)
}

func heal(_ context.Context, a *arena, _ Fault) error { return a.Lab.Heal() }

// anyMember returns a client for a node that accepts commands.
func (a *arena) anyMember(ctx context.Context) (*api.Client, error) {
	n, err := a.Quorate(ctx)
	if err != nil {
		return nil, err
	}
	return n.Client, nil
}

// command adapts an operator's command, sent through any node, to one half of an executor.
func command(do func(ctx context.Context, c *api.Client, f Fault) error) func(context.Context, *arena, Fault) error {
	return func(ctx context.Context, a *arena, f Fault) error {
		c, err := a.anyMember(ctx)
		if err != nil {
			return err
		}
		return do(ctx, c, f)
	}
}

func drain(on bool) func(context.Context, *arena, Fault) error {
	return command(func(ctx context.Context, c *api.Client, f Fault) error {
		return api.Do(ctx, c, api.DrainRequest{Node: f.Target, On: on, Force: true})
	})
}

func move(ctx context.Context, a *arena, f Fault) error {
	groups := a.cast().Groups
	return command(func(ctx context.Context, c *api.Client, f Fault) error {
		_, err := api.Call(ctx, c, api.MoveRequest{Group: groups[f.Value%len(groups)], Node: f.Target})
		return err
	})(ctx, a, f)
}

func role(name string) func(context.Context, *arena, Fault) error {
	return command(func(ctx context.Context, c *api.Client, f Fault) error {
		_, err := api.Call(ctx, c, api.RoleRequest{Node: f.Target, Role: name})
		return err
	})
}

func voters(limit int) func(context.Context, *arena, Fault) error {
	return command(func(ctx context.Context, c *api.Client, _ Fault) error {
		_, err := api.Call(ctx, c, api.VotersRequest{Limit: &limit})
		return err
	})
}

func pause(on bool) func(context.Context, *arena, Fault) error {
	return command(func(ctx context.Context, c *api.Client, _ Fault) error {
		_, err := api.Call(ctx, c, api.PauseRequest{On: on})
		return err
	})
}

func profile(p state.Profile) func(context.Context, *arena, Fault) error {
	return command(func(ctx context.Context, c *api.Client, _ Fault) error {
		_, err := api.Call(ctx, c, api.ProfileRequest{Set: &p})
		return err
	})
}

func rotate(ctx context.Context, c *api.Client, _ Fault) error {
	_, err := api.Call(ctx, c, api.SecretRotateRequest{})
	return err
}

// awaitRotation waits for a secret rotation in progress, which in turn waits for nodes that are down.
func awaitRotation(ctx context.Context, c *api.Client, f Fault) error {
	s, err := api.Call(ctx, c, api.SecretStatusRequest{})
	if err != nil || s.Rotation == nil {
		return err
	}
	return rotate(ctx, c, f)
}

func (a *arena) leave(ctx context.Context, n *harness.Node) error {
	defer a.memberships.change(n)()
	return api.Do(ctx, n.Client, api.LeaveRequest{})
}

// rejoin rejoins a node that has left the cluster or was removed.
func (a *arena) rejoin(ctx context.Context, n *harness.Node) error {
	via, err := a.quorateExcept(ctx, n)
	if err != nil {
		return err
	}
	defer a.memberships.change(n)()
	_, err = a.Join(ctx, n, via)
	return err
}

// quorateExcept returns a node other than n that has a lease.
func (a *arena) quorateExcept(ctx context.Context, n *harness.Node) (*harness.Node, error) {
	errs := []error{errors.New("no other node has a lease")}
	for _, other := range a.Except(n) {
		callCtx, cancel := context.WithTimeout(ctx, time.Second)
		s, err := other.Status(callCtx)
		cancel()
		if err == nil && s.Quorum {
			return other, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", other, err))
	}
	return nil, errors.Join(errs...)
}
