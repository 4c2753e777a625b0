package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

// listener is the address of each host's HTTP listener.
const listener = "127.0.0.1:7948"

// asked wraps a system whose daemons receive a steady stream of requests.
type asked struct {
	system
	end      context.CancelFunc
	visitors sync.WaitGroup
}

// askedVariant polls the HTTP listeners for metrics, and for the holder of the first group as a load balancer would.
func askedVariant(v variant) variant {
	return v.with("HTTP", func(ctx context.Context, sys system) (system, error) {
		life, end := context.WithCancel(ctx)
		a := &asked{system: sys, end: end}
		for _, h := range sys.network().Hosts {
			client := h.HTTPClient(listener, time.Second)
			if err := until(ctx, h.Name+" has metrics", func() (bool, error) { return ask(client, "/metrics"), nil }); err != nil {
				return nil, errors.Join(err, a.close())
			}
			a.visitors.Go(func() {
				defer client.CloseIdleConnections()
				visit(life, func() {
					ask(client, "/metrics")
					ask(client, "/holds/"+groupName(0))
				})
			})
		}
		return a, nil
	})
}

// statusVariant polls the status of each vipd daemon.
func statusVariant(v variant) variant {
	return v.with("asked", func(ctx context.Context, sys system) (system, error) {
		life, end := context.WithCancel(ctx)
		a := &asked{system: sys, end: end}
		for _, n := range sys.(*vipd).cluster.Nodes {
			a.visitors.Go(func() { visit(life, func() { _, _ = n.Status(life) }) })
		}
		return a, nil
	})
}

func ask(client *http.Client, path string) (ok bool) {
	response, err := client.Get("http://localhost" + path)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}

// visit calls ask ten times per second. The daemon may be down.
func visit(ctx context.Context, ask func()) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		ask()
		<-tick.C
	}
}

func (a *asked) close() error {
	a.end()
	a.visitors.Wait()
	return a.system.close()
}
