package clouds

import (
	"context"
	"fmt"
	"net"
	"net/http"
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
	"vipd/e2e/need"
)

func TestMain(m *testing.M) { harness.Main(m) }

// region fakes Hetzner Cloud with one floating IP, and identifies servers by their addresses. It delays the first server's
// request until another server has the address.
type region struct {
	mu        sync.Mutex
	at        string // the server that the address is routed to
	first     string // the first server that requested the address
	reordered bool   // the first server's call took effect last
	down      bool   // the API returns errors
}

func (r *region) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	host, _, _ := net.SplitHostPort(request.RemoteAddr)
	server := host[strings.LastIndex(host, ".")+1:]
	switch {
	case strings.HasSuffix(request.URL.Path, "instance-id"):
		fmt.Fprint(w, server)
	case r.down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case request.Method == http.MethodGet:
		fmt.Fprintf(w, `{"floating_ips": [{"id": 1, "ip": "10.9.0.100", "server": %s}]}`, r.at)
	default:
		fmt.Fprint(w, `{"action": {"status": "running"}}`)
		if r.first == "" {
			r.first = server
		}
		r.at = server
		if server != r.first && !r.reordered {
			r.at = r.first
			r.reordered = true
		}
	}
}

// target returns the server that the address is routed to.
func (r *region) target() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.at
}

// The holder dies, and its last API call takes effect after its successor's. With only one call per failover, the address
// would stay routed to the dead host.
func TestLateCallOfFormerHolder(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	need.Tools(t, "curl")
	dir, err := os.MkdirTemp("/var/lib", "vipd-e2e-clouds") // vipd refuses scripts below a world-writable directory.
	need.OK(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	need.OK(t, os.Chmod(dir, 0o755))
	for _, name := range []string{"common", "json.awk", "hetzner"} {
		need.OK(t, exec.Command("install", "-m", "755", scripts+name, dir).Run())
	}
	s := &harness.Scenario{T: t, Timeout: 30 * time.Second,
		Cluster: harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\nscript_user: root\n"})}
	host, err := s.Lab.AddHost("cloud")
	s.Must(err)
	var listener net.Listener
	s.Must(host.Do(func() (err error) { listener, err = net.Listen("tcp", host.IPv4.Addr().String()+":80"); return err }))
	fake := &region{at: "0"}
	server := &http.Server{Handler: fake, ReadHeaderTimeout: time.Minute}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	url := "http://" + host.IPv4.Addr().String()
	s.Must(os.MkdirAll(filepath.Join(dir, "secret"), 0o700))
	s.Must(os.WriteFile(filepath.Join(dir, "secret", "hetzner"), []byte("token=t api="+url+" metadata="+url), 0o600))
	s.Must(os.WriteFile(filepath.Join(dir, "attach"),
		[]byte("#!/bin/sh\nexport VIPD_ATTACH_SETTINGS="+dir+"/secret\nexec "+dir+"/hetzner \"$@\"\n"), 0o755))

	g := harness.Group("web", "10.9.0.100/24")
	g.Attach = &state.ScriptCheck{Path: filepath.Join(dir, "attach")}
	g.Probe = false
	_, err = s.Apply(s.Wait(), g)
	s.Must(err)
	awaitRoutedToHolder := func() *harness.Node {
		t.Helper()
		var holder *harness.Node
		s.Await("the cloud routes the address to its holder", func(ctx context.Context) (err error) {
			if holder, err = s.Holder(ctx, "web"); err != nil {
				return err
			}
			if ip, at := holder.Host.IPv4.Addr().String(), fake.target(); !strings.HasSuffix(ip, "."+at) {
				return fmt.Errorf("the holder is %s, but the cloud routes to server %s", holder, at)
			}
			return nil
		})
		return holder
	}
	former := awaitRoutedToHolder()
	s.Must(former.Kill())
	s.Await("another node holds the group", func(ctx context.Context) error {
		if holder, err := s.Holder(ctx, "web"); err != nil || holder == former {
			return fmt.Errorf("holder = %v: %w", holder, err)
		}
		return nil
	})
	awaitRoutedToHolder()
	if !fake.reordered {
		t.Error("the former holder's call did not come last")
	}

	// An unavailable cloud API causes no outage, but the routing can no longer be verified.
	fake.mu.Lock()
	fake.down = true
	fake.mu.Unlock()
	s.Must(s.AwaitGroup(s.Within(2*time.Minute), "web", "is unverified", func(g api.GroupStatus) bool {
		return g.State == api.GroupUnverified
	}))
}
