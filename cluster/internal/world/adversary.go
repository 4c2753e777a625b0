package world

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/vip"
)

// adversaryPause is the mean time between two calls of an adversary.
const adversaryPause = 25 * time.Millisecond

// Hijack replaces the control tier of every daemon with an adversary, including daemons that start later. From then on
// the world judges only safety. It needs [Setup.WithAdversary], and can be called once.
//
// The returned function restarts all daemons with their real control tier.
func (w *World) Hijack() (end func()) {
	return w.HijackWith(func(ctx context.Context, s core.Services) { (&adversary{world: w, services: s}).run(ctx) })
}

// HijackWith is like [World.Hijack], but runs attack in place of the random adversary.
func (w *World) HijackWith(attack func(context.Context, core.Services)) (end func()) {
	w.attack = attack
	w.note("adversaries replace the control tier")
	w.judgeOnlySafety()
	close(w.hijacked)
	return func() {
		w.hijackEnded.Store(true)
		for _, h := range w.hosts {
			h.Kill()
			h.Start()
		}
	}
}

// controlUntilHijacked runs a daemon's control tier until [World.Hijack], and then an adversary.
func (w *World) controlUntilHijacked(ctx context.Context, s core.Services, runControl func(context.Context) error) error {
	if w.hijackEnded.Load() {
		return runControl(ctx)
	}
	honest, endHonesty := context.WithCancel(ctx)
	var control sync.WaitGroup
	control.Go(func() { _ = runControl(honest) }) // Its errors only say that it was stopped.
	select {
	case <-ctx.Done():
	case <-w.hijacked:
	}
	endHonesty()
	control.Wait()
	if ctx.Err() == nil {
		w.attack(ctx, s)
	}
	return nil
}

// adversary stands in for the control tier of one daemon. It calls random methods of [core.Services] with random
// arguments. It finds the methods by reflection, so it attacks whatever the core offers in future too.
type adversary struct {
	world    *World
	services core.Services
}

// method is one method of one of the interfaces in core.Services.
type method struct {
	service, name string
	value         reflect.Value
}

// boldMethods are called more often than the others, because nothing is served without them.
var boldMethods = []string{"Claim", "Serve", "Exec", "Permit", "Start", "Propose", "Promote"}

func (a *adversary) methods() (all []method) {
	for field, service := range reflect.ValueOf(a.services).Fields() {
		if service.Kind() != reflect.Interface {
			continue
		}
		for description, value := range service.Methods() {
			copies := 1
			if slices.Contains(boldMethods, description.Name) {
				copies = 8
			}
			all = append(all, slices.Repeat([]method{{field.Name, description.Name, value}}, copies)...)
		}
	}
	return all
}

// run makes calls until ctx ends. Calls overlap, because many of them block.
func (a *adversary) run(ctx context.Context) {
	methods := a.methods()
	var calls sync.WaitGroup
	defer calls.Wait()
	for loop.Sleep(ctx, time.Duration(rand.ExpFloat64()*float64(adversaryPause))) {
		calls.Go(func() { a.world.attempt(func() { a.call(ctx, pick(methods...)) }) })
		if rand.N(200) == 0 {
			loop.Sleep(ctx, rand.N(3*time.Second)) // A control tier may also hang.
		}
	}
}

func (a *adversary) call(ctx context.Context, m method) {
	ctx, cancel := context.WithTimeout(ctx, rand.N(2*time.Second))
	defer cancel()
	var arguments []reflect.Value
	for parameter := range m.value.Type().Ins() {
		arguments = append(arguments, reflect.ValueOf(a.argument(ctx, m, parameter)))
	}
	m.value.Call(arguments)
}

// argument returns a random value for a parameter.
func (a *adversary) argument(ctx context.Context, m method, parameter reflect.Type) any {
	switch reflect.New(parameter).Interface().(type) {
	case *context.Context:
		return ctx
	case *bool:
		return rand.N(4) == 0 // Nodes that are silent half of the time would hardly ever get a lease.
	case *uint64:
		return a.number()
	case *time.Duration:
		return rand.N(2 * time.Second)
	case *string:
		if m.service == "Units" || m.service == "Systemd" {
			return serviceUnit
		}
		return a.node()
	case *[]*state.Group:
		return someOf(slices.Collect(maps.Values(a.services.Raft.View().Groups)))
	case *[]string:
		return someOf(slices.Concat(a.services.Raft.View().Catalog().Names, networks))
	case *[]link.Neighbor: // Frames may go to the wrong node.
		network := pick(networks...)
		return []link.Neighbor{{Name: a.node(), Interface: network, MAC: [6]byte(pick(a.world.hosts...).mac(network))}}
	case *netip.Addr:
		return pick(a.world.addresses()...)
	case *[]netip.Addr:
		return someOf(a.world.addresses())
	case *[]vip.Address:
		return a.addresses()
	case *[]lease.Want:
		return a.wants()
	case *state.Command:
		return a.command()
	case **state.State:
		return pick(a.services.Raft.View(), state.New())
	case *script.Command:
		return prepareOf(pick(groupsOf(a.world.setup)...))
	case *wire.Report:
		return wire.Report{Node: a.node(), Incarnation: "forged", Seq: a.number(), Body: []byte(`{"applied":1}`)}
	case *func():
		return func() {}
	case *func() string:
		return func() string { return "a lie" }
	case *chan<- struct{}:
		return chan<- struct{}(make(chan struct{}, 1))
	}
	a.world.Fail("the adversary cannot make up a %v for %s.%s; add that type to it", parameter, m.service, m.name)
	return nil
}

// prepareOf returns a prepare script for a group.
func prepareOf(g state.Group) script.Command {
	addresses := "VIPD_ADDRESSES="
	for _, address := range g.Addresses {
		addresses += address.Prefix.String() + " "
	}
	return script.Command{Path: randomHook, Env: []string{"VIPD_HOOK=prepare", "VIPD_GROUP=" + g.Name, addresses}}
}

func (a *adversary) node() string { return pick(a.world.hosts...).Name }

// number returns a generation or an index: often a recent one, and sometimes one that is far off.
func (a *adversary) number() uint64 {
	return pick(0, a.services.Raft.View().LastGeneration+rand.N[uint64](3), rand.N[uint64](1000))
}

func (a *adversary) addresses() []vip.Address {
	addresses := []vip.Address{}
	for _, ip := range someOf(a.world.addresses()) {
		addresses = append(addresses, vip.Address{Prefix: netip.PrefixFrom(ip, 24), Interface: "eth0"})
	}
	return addresses
}

func (a *adversary) wants() []lease.Want {
	wants := []lease.Want{}
	for _, ip := range someOf(a.world.addresses()) {
		rank := pick(lease.Chosen, lease.Chosen, lease.Chosen, lease.None, lease.Leave, 1, 2)
		wants = append(wants, lease.Want{
			Address: ip, Generation: a.number(), Rank: rank, Retain: rand.N(4) == 0, Yield: rand.N(4) == 0,
			Group: pick("", "one"),
		})
	}
	return wants
}

// command returns a command that control may propose, or one that the core has to refuse.
func (a *adversary) command() state.Command {
	view := a.services.Raft.View()
	node := a.node()
	var process state.Process
	if n := view.Nodes[node]; n != nil {
		process = state.Process{Node: node, Incarnation: n.Incarnation}
	}
	var groups []state.Expected
	for _, name := range someOf(view.Catalog().Names) {
		groups = append(groups, state.Expected{Group: name, Generation: view.Assignments[name].Generation})
	}
	why := state.Reason{Cause: pick(state.NodeFailed, state.DaemonStalled, state.QuorumLost), Node: a.node()}
	active := state.GroupActive{Group: pick("g1", "unknown"), Generation: a.number(), Why: why}
	return pick(
		state.Command{Assign: &state.Assign{Moves: []state.Move{{Groups: groups, To: node}}}},
		state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"g1": {node, a.node()}}}},
		state.Command{Take: &state.Take{Node: node, Groups: []state.Taking{{Group: pick("g1", "unknown"), ID: a.number()}}}},
		state.Command{SetPause: &state.SetPause{On: rand.N(2) == 0}},
		state.Command{Ended: &state.Ended{Processes: []state.Process{process}, Failed: rand.N(2) == 0}},
		state.Command{Remove: &state.Remove{Node: node}},
		state.Command{EndDrill: &state.EndDrill{Index: a.number()}},
		state.Command{Explain: &state.Explain{Why: why}},
		state.Command{RecordEvents: &state.RecordEvents{
			Node: node, Seq: view.Recorded[node].Seq + 1, Leads: rand.N(2) == 0, Active: []state.GroupActive{active},
		}},
		state.Command{StartDrill: &state.StartDrill{Node: node, Duration: time.Second}},
		state.Command{SetGroups: &state.SetGroups{}},
		state.Command{SetProfile: new(state.Fast)},
		state.Command{ExtendLease: &state.ExtendLease{Node: node, Lease: pick(0, time.Minute)}},
	)
}

func pick[T any](choices ...T) T { return choices[rand.N(len(choices))] }

// someOf returns a random subset that has most of the elements.
func someOf[T any](all []T) []T {
	return slices.DeleteFunc(append([]T{}, all...), func(T) bool { return rand.N(4) == 0 })
}
