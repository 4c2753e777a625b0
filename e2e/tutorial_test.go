package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// serve starts nginx on a node as a single process. Its page contains the node's name.
func (s *scenario) serve(n *harness.Node) *lab.Process {
	s.Helper()
	program, err := exec.LookPath("nginx")
	if err != nil {
		program = "/usr/sbin/nginx" // not in the PATH of all users
	}
	conf := filepath.Join(n.Host.Dir, "nginx.conf")
	s.Must(os.WriteFile(conf, []byte(fmt.Sprintf(`daemon off;
master_process off;
pid %[1]s/nginx.pid;
error_log stderr;
events {}
http {
	access_log off;
	server { listen 80; listen [::]:80; location / { return 200 "%[2]s"; } }
}
`, n.Host.Dir, n.Name)), 0o644))
	p, err := n.Host.Start(lab.Spec{Name: "nginx", Path: program, Args: []string{"-e", "stderr", "-c", conf}})
	s.Must(err)
	s.Await("the web server of "+n.Name+" listens", func(context.Context) error {
		return n.Host.Do(func() error {
			conn, err := net.Dial("tcp", "127.0.0.1:80")
			if err == nil {
				err = conn.Close()
			}
			return err
		})
	})
	return p
}

// visitResult is the outcome of one HTTP request.
type visitResult struct {
	at   time.Time
	body string // the name of the node that responded
	err  error
}

// visitor requests a page repeatedly, each time with a new connection, and keeps a log.
type visitor struct {
	mu  sync.Mutex
	log []visitResult
}

// visit sends requests to an address from the client's host until the test ends.
func (s *scenario) visit(addr netip.Addr) *visitor {
	v := &visitor{}
	dial := func(ctx context.Context, network, at string) (conn net.Conn, err error) {
		err = s.Lab.Client.Do(func() error {
			var d net.Dialer
			conn, err = d.DialContext(ctx, network, at)
			return err
		})
		return conn, err
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 3 * time.Second}
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		ticker := time.NewTicker(20 * time.Millisecond)
		defer ticker.Stop()
		for ctx.Err() == nil {
			v.fetch(ctx, client, "http://"+netip.AddrPortFrom(addr, 80).String())
			select {
			case <-ctx.Done():
			case <-ticker.C:
			}
		}
	})
	s.Cleanup(func() {
		stop()
		wg.Wait()
	})
	return v
}

func (v *visitor) fetch(ctx context.Context, client *http.Client, url string) {
	a := visitResult{at: time.Now()}
	a.body, a.err = getPage(ctx, client, url)
	v.mu.Lock()
	defer v.mu.Unlock()
	if ctx.Err() == nil {
		v.log = append(v.log, a)
	}
}

func getPage(ctx context.Context, client *http.Client, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	return string(text), err
}

// since returns the requests since a time.
func (v *visitor) since(at time.Time) []visitResult {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i, a := range v.log {
		if !a.at.Before(at) {
			return append([]visitResult{}, v.log[i:]...)
		}
	}
	return nil
}

// awaitPageFrom waits until n serves the visitor. It returns the number of failed requests after since, and when the last of them
// was sent.
func (s *scenario) awaitPageFrom(v *visitor, n *harness.Node, since time.Time) (failed int, last time.Time) {
	s.Helper()
	s.Await("the visitor gets the page of "+n.Name, func(context.Context) error {
		log := v.since(since)
		if len(log) == 0 || log[len(log)-1].err != nil || log[len(log)-1].body != n.Name {
			return fmt.Errorf("not yet, after %d requests", len(log))
		}
		failed = 0
		for _, a := range log {
			if a.err != nil {
				failed = failed + 1
				last = a.at
			}
		}
		return nil
	})
	return failed, last
}

// This is the example of keepalived's tutorial: a web server on each node, and a script that runs every 2 s, with fall
// 2, rise 1 and weight -20. When the web server of the holder is killed and the script has failed twice, the next node
// serves the visitors. When the web server is back, the group returns. The test checks the visitors' log.
func TestTutorial(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\n"}))
	s.awaitHealthy()
	first, second := s.Nodes[0], s.Nodes[1]
	s.Must(os.WriteFile(filepath.Join(dir, "check-nginx"), []byte("#!/bin/bash\nexec 3<>/dev/tcp/127.0.0.1/80\n"), 0o755))
	var web *lab.Process
	for _, n := range s.Nodes {
		if p := s.serve(n); n == first {
			web = p
		}
	}
	const interval, fall = 2 * time.Second, 2
	check := state.Check{
		Name: "nginx", Script: &state.ScriptCheck{Path: dir + "/check-nginx"},
		Interval: interval, Timeout: interval, Fall: fall, Rise: 1, Weight: -20,
	}
	g := harness.Group("web", web4.String()+"/24")
	g.Priorities = map[string]int{first.Name: 110, second.Name: 100, s.Nodes[2].Name: 90}
	g.Checks = []state.CheckUse{{Name: "nginx", Weight: -20}}
	_, err := api.Call(s.Wait(), first.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{check}})
	s.Must(err)
	for _, n := range s.Nodes {
		s.awaitCheck("nginx", n, "ok")
	}
	v := s.visit(web4)
	s.awaitPageFrom(v, first, time.Time{})

	killed := time.Now()
	s.Must(web.Kill())
	failed, last := s.awaitPageFrom(v, second, killed)
	after := last.Sub(killed)
	t.Logf("nginx of %s killed: %d requests failed, the last %v later", first, failed, after.Round(time.Millisecond))
	// All requests fail until the second failure of the script. On a loaded machine, the script itself takes some time.
	if failed < 10 || after > fall*interval+failoverLimit {
		t.Errorf("%d requests failed, the last %v after nginx was killed, although the check should fail within %v",
			failed, after, fall*interval)
	}
	s.Must(s.AwaitGroup(s.Wait(), "web", "reports the reason", func(g api.GroupStatus) bool {
		return g.Holder == second.Name && strings.Contains(g.Reason, "check nginx fails: -20")
	}))

	back := time.Now()
	s.serve(first)
	failed, _ = s.awaitPageFrom(v, first, back)
	t.Logf("nginx of %s is back: %d of %d requests failed", first, failed, len(v.since(back)))
	// A request that is in flight while the address moves is interrupted.
	if failed > 1 {
		t.Errorf("%d requests failed while the address moved back", failed)
	}
}
