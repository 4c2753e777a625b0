package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
)

const (
	clientCount = 3
	// clientTimeout is how long a client waits for a response. After that, the outcome of its command is unknown.
	clientTimeout = 3 * time.Second
)

// clients send commands to random nodes and record the responses. Each client has one command in flight at a time.
type clients struct {
	arena *arena
	next  atomic.Int64 // the next value to write; every value is written once
	mu    sync.Mutex
	ops   []Op
}

// run issues commands until ctx ends.
func (c *clients) run(ctx context.Context, seed uint64) {
	var all sync.WaitGroup
	for i := range clientCount {
		all.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(1+i)))
			for ctx.Err() == nil {
				c.act(i, r)
				select {
				case <-ctx.Done():
				case <-time.After(time.Duration(50+r.IntN(400)) * time.Millisecond):
				}
			}
		})
	}
	all.Wait()
}

// act sends one random command to a random node.
func (c *clients) act(client int, r *rand.Rand) {
	nodes := c.arena.Nodes
	n := nodes[r.IntN(len(nodes))]
	switch at := r.IntN(100); {
	case at < 35:
		c.write(client, n)
	case at < 75:
		c.read(client, n, Read)
	default:
		c.read(client, n, LocalRead)
	}
}

func (c *clients) write(client int, n *harness.Node) {
	op := c.begin(client, n, Write)
	op.Value = int(c.next.Add(1))
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	_, err := api.Call(ctx, n.Client, api.ApplyRequest{Groups: specification(op.Value)})
	if err != nil && strings.Contains(err.Error(), "the specification was applied") {
		err = nil // The write was committed. Only the wait for holders failed.
	}
	c.end(op, err)
}

func (c *clients) read(client int, n *harness.Node, kind OpKind) {
	op := c.begin(client, n, kind)
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	s, err := api.Call(ctx, n.Client, api.SpecRequest{Consistent: kind == Read})
	if err == nil {
		value, ok := valueOf(s.Groups)
		op.Value = value
		if kind == LocalRead && (!ok || op.Membership != c.arena.memberships.of(n)) {
			return // The node has just joined and has no state, or its membership changed during the call.
		}
		if !ok {
			err = errors.New("no client wrote this specification")
			op.Value = unknownValue
		}
	}
	c.end(op, err)
}

func (c *clients) begin(client int, n *harness.Node, kind OpKind) Op {
	op := Op{Client: client, Node: n.Name, Kind: kind, Call: c.arena.since(), Membership: c.arena.memberships.of(n)}
	if p := n.Process(); p != nil {
		op.Process = p.Pid
	}
	return op
}

func (c *clients) end(op Op, err error) {
	op.Return = c.arena.since()
	op.Error = text(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops = append(c.ops, op)
}
