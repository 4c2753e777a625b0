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
	"vipd/e2e/harness"
)

// visitor returns a client whose connections begin on a node's host.
func visitor(n *harness.Node) *http.Client {
	return n.Host.HTTPClient(fmt.Sprintf("127.0.0.1:%d", port), 5*time.Second)
}

// claims are the times at which hosts said that they hold a group.
type claims struct {
	mu   sync.Mutex
	said map[*harness.Node][]claim
}

type claim struct{ asked, answered time.Time }

// ask asks a node until ctx ends.
func (c *claims) ask(ctx context.Context, n *harness.Node, group string) {
	client := visitor(n)
	defer client.CloseIdleConnections()
	for ctx.Err() == nil {
		asked := time.Now()
		response, err := client.Get("http://vipd/holds/" + group)
		if err != nil {
			continue
		}
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			c.mu.Lock()
			c.said[n] = append(c.said[n], claim{asked, time.Now()})
			c.mu.Unlock()
		}
	}
}

// last returns the newest claim of a node.
func (c *claims) last(n *harness.Node) (newest claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if said := c.said[n]; len(said) > 0 {
		newest = said[len(said)-1]
	}
	return newest
}

// Whatever happens to the holder, a load balancer that asks all hosts finds at most one. Its daemon is stopped, its cable is cut, and the
// group is moved.
func TestOneHostHolds(t *testing.T) {
	t.Parallel()
	s := scenario(t, "")
	_, err := s.Apply(s.Wait(), harness.Group("web", virtual.String()))
	s.Must(err)
	seen := &claims{said: map[*harness.Node][]claim{}}
	ctx, end := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	defer asking.Wait()
	defer end()
	for _, n := range s.Nodes {
		asking.Go(func() { seen.ask(ctx, n, "web") })
	}
	for _, fault := range []struct {
		name         string
		strike, mend func(*harness.Node) error
	}{
		{"its daemon is stopped", (*harness.Node).Stop, (*harness.Node).Cont},
		{"its cable is cut", func(n *harness.Node) error { return n.Host.Cut() }, func(n *harness.Node) error { return n.Host.Repair() }},
		{"the group is moved", func(n *harness.Node) error {
			_, err := api.Call(s.Wait(), n.Client, api.MoveRequest{Group: "web", Node: s.Except(n)[0].Name})
			return err
		}, func(*harness.Node) error { return nil }},
	} {
		former, err := s.Holder(s.Wait(), "web")
		s.Must(err)
		known := time.Now()
		s.Await("the holder says so", func(context.Context) error {
			if seen.last(former).asked.Before(known) {
				return fmt.Errorf("it does not")
			}
			return nil
		})
		struck := time.Now()
		s.Must(fault.strike(former))
		var next claim
		s.Await("another host says that it holds web", func(context.Context) error {
			for _, n := range s.Except(former) {
				if next = seen.last(n); next.answered.After(struck) {
					return nil
				}
			}
			return fmt.Errorf("none does")
		})
		time.Sleep(300 * time.Millisecond) // more than a lease: the former one is still asked
		late := seen.last(former)
		if late.asked.After(next.answered) {
			t.Errorf("%s: %s holds web %v after another said that it does", fault.name, former, late.asked.Sub(next.answered))
		}
		t.Logf("%s: the first says so until %v, the next from %v on", fault.name, late.answered.Sub(struck).Round(time.Millisecond), next.answered.Sub(struck).Round(time.Millisecond))
		s.Must(fault.mend(former))
		s.Must(s.AwaitHealthy(s.Wait()))
	}
}

// However many ask the holder, and however badly, clients of its address notice nothing.
func TestFlood(t *testing.T) {
	s := scenario(t, "")
	_, err := s.Apply(s.Wait(), harness.Group("web", virtual.String()))
	s.Must(err)
	holder, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	p := watch(s)
	ctx, end := context.WithTimeout(t.Context(), 5*time.Second)
	defer end()
	var flood sync.WaitGroup
	answered := make(chan int, 200)
	for i := range 200 {
		flood.Go(func() {
			client, count := visitor(holder), 0
			defer client.CloseIdleConnections()
			for ctx.Err() == nil {
				request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+[]string{"/", "/metrics", "/healthz", "/holds/web", "/content"}[i%5], nil)
				if response, err := client.Do(request); err == nil {
					_, _ = io.Copy(io.Discard, response.Body)
					response.Body.Close()
					count++
				}
			}
			answered <- count
		})
	}
	flood.Wait()
	close(answered)
	total := 0
	for n := range answered {
		total += n
	}
	silence := longest(s, p)
	t.Logf("%d answers in 5 s; the longest silence of the address was %v", total, silence.Duration)
	if silence.Duration-silence.Stalled > 100*time.Millisecond {
		t.Errorf("clients of the address had no answer for %v", silence.Duration)
	}
	if now, err := s.Holder(s.Wait(), "web"); err != nil || now != holder {
		t.Errorf("the group moved to %v: %v", now, err)
	}
}
