package main

import (
	"context"
	"net/netip"
	"time"

	"vipd/e2e/lab"
)

// role is the holder's role in Raft.
type role string

const (
	anyRole  role = "" // keepalived has no roles.
	leader   role = "leader"
	follower role = "not leader"
)

// system is keepalived or vipd on all hosts of a lab.
type system interface {
	// network returns the lab. close stops all processes and removes the lab.
	network() *lab.Lab
	close() error
	// place makes a host with the given role hold all addresses, and returns it. All hosts are healthy before and after.
	place(ctx context.Context, r role) (*lab.Host, error)
	// start runs the daemon on a host where it does not run.
	start(ctx context.Context, h *lab.Host) error
	// kill ends the daemon as kill -9 does.
	kill(h *lab.Host) error
	// freeze suspends the process that speaks the protocol, and thaw resumes it.
	freeze(h *lab.Host) error
	thaw(h *lab.Host) error
	// stop stops the daemon cleanly and waits for it to exit.
	stop(ctx context.Context, h *lab.Host) error
	// move performs a planned move away from a host.
	move(ctx context.Context, from *lab.Host) error
	// settle waits until all hosts are healthy and each address has exactly one holder.
	settle(ctx context.Context) error
	// pids are the daemon's processes on a host.
	pids(h *lab.Host) []int
	// leads returns the leader, or nil if the system has no leaders.
	leads(ctx context.Context) (*lab.Host, error)
	// changes returns a counter that increases with every change of holder.
	changes(ctx context.Context) (int, error)
}

// variant is one way to run one of the programs.
type variant struct {
	name  string
	roles []role
	// patience bounds how long a failover may take.
	patience time.Duration
	// open creates a lab and runs the program on all its hosts. On error, it leaves nothing behind.
	open func(ctx context.Context, o lab.Options, s service) (system, error)
}

// with returns a variant that applies change to each system after opening it. On error, change must close the system.
func (v variant) with(what string, change func(context.Context, system) (system, error)) variant {
	open := v.open
	v.name += ", " + what
	v.open = func(ctx context.Context, o lab.Options, s service) (system, error) {
		sys, err := open(ctx, o, s)
		if err != nil {
			return nil, err
		}
		return change(ctx, sys)
	}
	return v
}

// service is the set of addresses under test, in groups that fail over independently.
type service struct {
	groups [][]netip.Addr
	// spread allows the groups to have different holders. Otherwise one host holds all of them.
	spread bool
}

// Where the addresses of a service begin.
var (
	first4 = netip.MustParseAddr("10.9.16.1")
	first6 = netip.MustParseAddr("fd09::16:1")
)

// newService returns n addresses in each of some groups.
func newService(first netip.Addr, groups, n int) service {
	s, next := service{}, first
	for range groups {
		var g []netip.Addr
		for range n {
			g = append(g, next)
			next = next.Next()
		}
		s.groups = append(s.groups, g)
	}
	return s
}

// all returns the addresses of all groups.
func (s service) all() []netip.Addr {
	var all []netip.Addr
	for _, g := range s.groups {
		all = append(all, g...)
	}
	return all
}

// sample returns at most n addresses, evenly spread, with the first and the last.
func (s service) sample(n int) []netip.Addr {
	all := s.all()
	if len(all) <= n {
		return all
	}
	var some []netip.Addr
	for i := range n {
		some = append(some, all[i*(len(all)-1)/(n-1)])
	}
	return some
}
