package e2e

import (
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// serveStatus runs a web server on port 80 of a node's host, which responds with the status in the returned variable.
func (s *scenario) serveStatus(n *harness.Node, initial int32) *atomic.Int32 {
	s.Helper()
	status := new(atomic.Int32)
	status.Store(initial)
	var listener net.Listener
	s.Must(n.Host.Do(func() (err error) {
		listener, err = net.Listen("tcp", ":80")
		return err
	}))
	server := &http.Server{ReadTimeout: waitTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "https://www.example.org/")
		w.WriteHeader(int(status.Load()))
	})}
	go func() { _ = server.Serve(listener) }()
	s.Cleanup(func() { _ = server.Close() })
	return status
}

// A site that redirects is healthy. While it fails on all hosts, the address stays where it is, and it moves as soon as another
// host would serve it better.
func TestSharedFailure(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	holder, standby := s.Nodes[0], s.Nodes[1]
	onHolder := s.serveStatus(holder, http.StatusMovedPermanently)
	onStandby := s.serveStatus(standby, http.StatusMovedPermanently)
	s.pipe(holder, `
groups:
  - {name: web, interface: eth0, addresses: [`+web4.String()+`/24], nodes: [node1, node2], priorities: {node1: 110}, checks: [site]}
checks:
  - {name: site, http: http://127.0.0.1/, interval: 200ms}
`, "apply", "-f", "-")
	w := s.watch(web4)
	w.awaitHeld("web", holder, web4)
	s.awaitCheck("site", standby, "ok")

	w.step("the site fails on both hosts")
	since := time.Now()
	onStandby.Store(http.StatusServiceUnavailable)
	onHolder.Store(http.StatusServiceUnavailable)
	s.awaitCondition(standby, condition.CheckFailing, holder.Name)
	s.awaitCondition(holder, condition.CheckFailing, standby.Name)
	if status := s.status(standby); status.Health != api.Critical || status.Groups[0].Holder != holder.Name {
		s.Errorf("the status is %s, and the group is %+v", status.Health, status.Groups[0])
	}
	w.checkUninterrupted(web4, since)

	w.step("the site recovers on the standby")
	onStandby.Store(http.StatusOK)
	w.awaitHeld("web", standby, web4)
}
