package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// operator sends random commands, one after another, and remembers which ones were acknowledged.
type operator struct {
	world               *World
	version, ackVersion int                            // of the specification, which is encoded as the priority of all groups
	out                 map[*Host]bool                 // hosts that may no longer be members
	undo                map[string]func(at *Host) bool // reverts commands, by what that does
}

// Timeouts of the operator's commands. A join returns only when the node votes.
const (
	commandTimeout = 3 * time.Second
	joinTimeout    = 30 * time.Second
)

// try sends a command to a host's node, and reports whether it was acknowledged.
func (h *Host) try(what string, command func(context.Context, api.Daemon) error) bool {
	return h.tryFor(commandTimeout, what, command)
}

func (h *Host) tryFor(patience time.Duration, what string, command func(context.Context, api.Daemon) error) bool {
	p := h.running()
	if p == nil {
		return false
	}
	h.world.note("an operator at %s: %s", h.Name, what)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := command(ctx, p.node)
	h.world.mu.Lock()
	dead := p.dead
	h.world.mu.Unlock()
	if dead { // the answer was lost
		return false
	}
	h.world.note("the operator at %s is told: %v", h.Name, err)
	return err == nil
}

// commanding returns the hosts that may command the cluster, which a witness may not.
func (w *World) commanding() []*Host {
	if w.setup.Witness {
		return w.hosts[:len(w.hosts)-1]
	}
	return w.hosts
}

// command sends one random command.
func (o *operator) command(r *rand.Rand) {
	w := o.world
	members := w.commanding()
	at, about := members[r.IntN(len(members))], w.hosts[r.IntN(len(w.hosts))]
	switch r.IntN(10) {
	case 0, 1, 2:
		o.apply(at)
	case 3:
		group := fmt.Sprintf("g%d", 1+r.IntN(w.setup.Groups))
		at.try("move "+group+" to "+about.Name, func(ctx context.Context, node api.Daemon) error {
			_, err := api.Call(ctx, node, api.MoveRequest{Group: group, Node: about.Name})
			return err
		})
	case 4:
		o.drain(at, about, r.IntN(2) == 0)
	case 5:
		o.profile(at, []state.Profile{state.LAN, state.WAN, state.Fast}[r.IntN(3)])
	case 6:
		o.role(at, about, []string{"voter", "learner", "auto"}[r.IntN(3)])
	case 7:
		if at != about && !o.out[at] { // a host that may have been removed cannot remove another
			o.remove(at, about)
		}
	case 8:
		if at != about && !o.out[at] {
			o.leave(at, about)
		}
	case 9:
		o.voters(at, []int{3, 5}[r.IntN(2)])
	}
}

// excuse determines whether a host may hold nothing without failing the test.
func (h *Host) excuse(excused bool) {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.excused = excused
}

// isSomebodyOut reports whether an operator has taken a host out.
func (w *World) isSomebodyOut() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.hosts, func(h *Host) bool { return h.excused })
}

func (o *operator) drain(at, about *Host, on bool) bool {
	if on {
		about.excuse(true)
		o.undo[about.Name+" may hold groups"] = func(at *Host) bool { return o.drain(at, about, false) }
	} else {
		defer about.excuse(false)
	}
	return at.try(fmt.Sprintf("drain %s: %t", about.Name, on), func(ctx context.Context, node api.Daemon) error {
		return api.Do(ctx, node, api.DrainRequest{Node: about.Name, On: on})
	})
}

func (o *operator) voters(at *Host, limit int) bool {
	if limit != 0 {
		o.undo["as many vote as are useful"] = func(at *Host) bool { return o.voters(at, 0) }
	}
	return at.try(fmt.Sprintf("%d voters", limit), func(ctx context.Context, node api.Daemon) error {
		_, err := api.Call(ctx, node, api.VotersRequest{Limit: &limit})
		return err
	})
}

func (o *operator) role(at, about *Host, role string) bool {
	if role != "auto" {
		o.undo[about.Name+" has no role"] = func(at *Host) bool { return o.role(at, about, "auto") }
	}
	return at.try(about.Name+" is "+role, func(ctx context.Context, node api.Daemon) error {
		_, err := api.Call(ctx, node, api.RoleRequest{Node: about.Name, Role: role})
		return err
	})
}

func (o *operator) profile(at *Host, p state.Profile) bool {
	o.world.useProfile(p)
	if p.Name != state.LAN.Name {
		o.undo["the profile is lan"] = func(at *Host) bool { return o.profile(at, state.LAN) }
	}
	return at.try("profile "+p.Name, func(ctx context.Context, node api.Daemon) error {
		_, err := api.Call(ctx, node, api.ProfileRequest{Set: &p})
		return err
	})
}

// apply applies the next version of the specification.
func (o *operator) apply(at *Host) {
	o.version++
	version := o.version
	groups := groupsOf(o.world.setup)
	for i := range groups {
		groups[i].Priority = version
	}
	if at.try(fmt.Sprintf("apply version %d", version), func(ctx context.Context, node api.Daemon) error {
		_, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups})
		return err
	}) {
		o.ackVersion = version
	}
}

// remove removes a host from the cluster, and lets it join again with the same name and an empty disk.
func (o *operator) remove(at, about *Host) {
	o.out[about] = true
	about.excuse(true)
	if !at.try("remove "+about.Name, func(ctx context.Context, node api.Daemon) error {
		_, err := api.Call(ctx, node, api.RemoveRequest{Node: about.Name, Force: true})
		return err
	}) {
		return
	}
	about.Wipe()
	about.Start()
	o.out[about] = !o.join(at, about)
}

// leave has a host leave the cluster, and lets it join again.
func (o *operator) leave(at, about *Host) {
	o.out[about] = true
	about.excuse(true)
	if about.try("leave", func(ctx context.Context, node api.Daemon) error { return api.Do(ctx, node, api.LeaveRequest{}) }) {
		o.out[about] = !o.join(at, about)
	}
}

func (o *operator) join(at, about *Host) bool {
	var token api.TokenText
	return at.try("token", func(ctx context.Context, node api.Daemon) (err error) {
		token, err = api.Call(ctx, node, api.TokenRequest{})
		return err
	}) && about.tryFor(joinTimeout, "join", func(ctx context.Context, node api.Daemon) error {
		_, err := api.Call(ctx, node, api.JoinRequest{Token: token.Token})
		return err
	})
}

// finish starts all hosts that are off, and reverts the effects of commands.
func (o *operator) finish() {
	w := o.world
	var member *Host
	for _, h := range w.hosts {
		h.SetClockRates(1, 1)
		h.SlowDisk(0)
		h.Start()
	}
	for _, h := range w.commanding() {
		if !o.out[h] {
			member = h
		}
	}
	for _, h := range w.hosts {
		if o.out[h] {
			w.Within(2*joinTimeout, h.Name+" is a member again", func() bool { o.remove(member, h); return !o.out[h] })
		}
	}
	for what, undo := range o.undo {
		w.Within(settleTimeout, what, func() bool { return undo(member) })
	}
	clear(o.undo)
	for _, h := range w.hosts {
		h.excuse(false)
	}
	w.outlastLeases()
}

// check fails the test if an acknowledged command is not in effect.
func (o *operator) check() {
	w := o.world
	for _, h := range w.hosts {
		var got int
		w.Within(settleTimeout, h.Name+" says what is in force", func() bool {
			return h.try("show the specification", func(ctx context.Context, node api.Daemon) error {
				s, err := api.Call(ctx, node, api.SpecRequest{Consistent: true})
				if err == nil {
					got = s.Groups[0].Priority
				}
				return err
			})
		})
		if got < o.ackVersion || got > o.version {
			w.Fail("%s has version %d of the specification; %d was acknowledged, and %d is the last", h.Name, got, o.ackVersion, o.version)
		}
	}
}
