package vrrp_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/vrrp"
)

// runner connects a Machine with a Conn: it passes received packets to the machine, and records the resulting actions.
type runner struct {
	machine *vrrp.Machine
	conn    *vrrp.Conn
	events  chan vrrp.Event

	mu          sync.Mutex
	state       vrrp.State
	sinceAdvert time.Duration // from the last accepted packet to the last state change
	acceptedAt  time.Time     // when that packet was received
	accepted    int           // number of accepted packets
	sent        int           // number of adverts sent
	history     []string      // every action except adverts
}

// startRunner runs a virtual router in a namespace until the test ends.
func startRunner(t *testing.T, ns *namespace, iface string, cfg vrrp.Config) *runner {
	t.Helper()
	r := &runner{machine: vrrp.NewMachine(cfg), events: make(chan vrrp.Event)}
	ns.Do(t, func() (err error) {
		r.conn, err = vrrp.Listen(vrrp.ConnConfig{
			Interface: iface, VRID: cfg.VRID, Source: cfg.Source, Borrowed: iface != "eth0",
		})
		return err
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("runner: %v", err)
		}
		if t.Failed() {
			t.Logf("vipd's machine:\n%s", strings.Join(r.actions(), "\n"))
		}
	})
	return r
}

// Run runs the machine until ctx ends.
func (r *runner) Run(ctx context.Context) error {
	packets := make(chan vrrp.Packet)
	received := make(chan error, 1)
	go func() { received <- r.receive(ctx, packets) }()
	defer func() { <-received }()
	defer r.conn.Close()

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		var ev vrrp.Event
		select {
		case <-ctx.Done():
			return nil
		case ev = <-r.events:
		case p := <-packets:
			ev = vrrp.Received{Packet: p}
		case <-timer.C:
			ev = vrrp.Tick{}
		}
		if err := r.step(ev); err != nil {
			return err
		}
		timer.Reset(time.Hour)
		if d := r.machine.Deadline(); !d.IsZero() {
			timer.Reset(time.Until(d))
		}
	}
}

func (r *runner) receive(ctx context.Context, packets chan<- vrrp.Packet) error {
	for {
		p, err := r.conn.Receive()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case packets <- p:
		case <-ctx.Done():
			return nil
		}
	}
}

func (r *runner) step(ev vrrp.Event) error {
	now := time.Now()
	actions := r.machine.Step(now, ev)
	dropped := false
	var lines []string
	for _, a := range actions {
		bad, _ := a.(vrrp.BadAdvert)
		dropped = dropped || bad.Dropped
		if send, ok := a.(vrrp.SendAdvert); ok {
			if err := r.send(send.Priority); err != nil {
				return err
			}
			r.mu.Lock()
			r.sent++
			r.mu.Unlock()
			continue
		}
		lines = append(lines, fmt.Sprintf("%s %s", now.Format("05.000"), describe(a)))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = append(r.history, lines...) // A test that sees a line must also see the state that follows from it.
	if _, ok := ev.(vrrp.Received); ok && !dropped {
		r.accepted++
		r.acceptedAt = now
	}
	if s := r.machine.State(); s != r.state {
		r.state = s
		r.sinceAdvert = now.Sub(r.acceptedAt)
	}
	return nil
}

func (r *runner) send(priority uint8) error {
	for _, a := range r.machine.Adverts(priority) {
		if err := r.conn.Send(a); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) actions() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.history...)
}

// is reports whether the machine is in a state, and how long after the last accepted packet it entered that state.
func (r *runner) is(s vrrp.State) (sinceAdvert time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sinceAdvert, r.state == s
}

func (r *runner) sentCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sent
}

func (r *runner) acceptedCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accepted
}
