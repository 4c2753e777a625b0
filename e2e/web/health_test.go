package web

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// visitor returns an HTTP client that connects to the listener from the node's own host.
func visitor(n *harness.Node) *http.Client {
	return n.Host.HTTPClient(fmt.Sprintf("127.0.0.1:%d", port), 5*time.Second)
}

// claims records when each host reported that it holds a group.
type claims struct {
	mu     sync.Mutex
	byNode map[*harness.Node][]claim
}

type claim struct{ sent, received time.Time }

// poll polls /holds/GROUP on a node until ctx is done.
func (c *claims) poll(ctx context.Context, n *harness.Node, group string) {
	client := visitor(n)
	defer client.CloseIdleConnections()
	for ctx.Err() == nil {
		sent := time.Now()
		response, err := client.Get("http://vipd/holds/" + group)
		if err != nil {
			continue
		}
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			c.mu.Lock()
			c.byNode[n] = append(c.byNode[n], claim{sent, time.Now()})
			c.mu.Unlock()
		}
	}
}

// last returns the most recent claim of a node.
func (c *claims) last(n *harness.Node) (newest claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if byNode := c.byNode[n]; len(byNode) > 0 {
		newest = byNode[len(byNode)-1]
	}
	return newest
}

// A load balancer that polls /holds on all hosts never finds two holders, whether the holder's daemon is suspended, its
// cable is cut, or the group is moved.
func TestOneHostHolds(t *testing.T) {
	t.Parallel()
	s := scenario(t, "")
	_, err := s.Apply(s.Wait(), harness.Group("web", virtual.String()))
	s.Must(err)
	seen := &claims{byNode: map[*harness.Node][]claim{}}
	ctx, cancel := context.WithCancel(t.Context())
	var pollers sync.WaitGroup
	defer pollers.Wait()
	defer cancel()
	for _, n := range s.Nodes {
		pollers.Go(func() { seen.poll(ctx, n, "web") })
	}
	for _, fault := range []struct {
		name         string
		inject, undo func(*harness.Node) error
	}{
		{"its daemon is stopped", (*harness.Node).Stop, (*harness.Node).Cont},
		{
			"its cable is cut", func(n *harness.Node) error { return n.Host.Cut() },
			func(n *harness.Node) error { return n.Host.Repair() },
		},
		{"the group is moved", func(n *harness.Node) error {
			_, err := api.Call(s.Wait(), n.Client, api.MoveRequest{Group: "web", Node: s.Except(n)[0].Name})
			return err
		}, func(*harness.Node) error { return nil }},
	} {
		previous, err := s.Holder(s.Wait(), "web")
		s.Must(err)
		known := time.Now()
		s.Await("the holder claims web", func(context.Context) error {
			if seen.last(previous).sent.Before(known) {
				return fmt.Errorf("no new claim from %s", previous)
			}
			return nil
		})
		injected := time.Now()
		s.Must(fault.inject(previous))
		var next claim
		s.Await("another host claims web", func(context.Context) error {
			for _, n := range s.Except(previous) {
				if next = seen.last(n); next.received.After(injected) {
					return nil
				}
			}
			return fmt.Errorf("no claim from a host other than %s", previous)
		})
		time.Sleep(state.LAN.Lease + 100*time.Millisecond) // Keep polling the previous holder for longer than a lease.
		late := seen.last(previous)
		if late.sent.After(next.received) {
			t.Errorf("%s: %s still claimed web %v after its successor did",
				fault.name, previous, late.sent.Sub(next.received))
		}
		t.Logf("%s: last claim of the old holder after %v, claim of the new one after %v", fault.name,
			late.received.Sub(injected).Round(time.Millisecond), next.received.Sub(injected).Round(time.Millisecond))
		s.Must(fault.undo(previous))
		s.Must(s.AwaitHealthy(s.Wait()))
	}
}

// A flood of HTTP requests to the holder causes no downtime for the clients of its address.
func TestFlood(t *testing.T) {
	s := scenario(t, "")
	_, err := s.Apply(s.Wait(), harness.Group("web", virtual.String()))
	s.Must(err)
	holder, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	p := watch(s)
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	var flood sync.WaitGroup
	counts := make(chan int, 200)
	for i := range 200 {
		flood.Go(func() {
			client, count := visitor(holder), 0
			defer client.CloseIdleConnections()
			for ctx.Err() == nil {
				path := []string{"/", "/metrics", "/healthz", "/holds/web", "/content"}[i%5]
				request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
				if response, err := client.Do(request); err == nil {
					_, _ = io.Copy(io.Discard, response.Body)
					response.Body.Close()
					count++
				}
			}
			counts <- count
		})
	}
	flood.Wait()
	close(counts)
	total := 0
	for n := range counts {
		total += n
	}
	s.Must(p.Await(s.Wait(), virtual, ""))
	if lost := p.Lost(virtual, began); lost > 0 {
		t.Errorf("%d pings were lost during %d responses, want none", lost, total)
	}
	if now, err := s.Holder(s.Wait(), "web"); err != nil || now != holder {
		t.Errorf("the group moved to %v: %v", now, err)
	}
}
