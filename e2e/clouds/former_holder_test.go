package clouds

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
)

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
		fmt.Fprint(w, `{"action": {"status": "success"}}`)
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
	fake := &region{at: "0"}
	s := inCloud(t, fake, "hetzner", "token=t api={URL} metadata={URL}")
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
