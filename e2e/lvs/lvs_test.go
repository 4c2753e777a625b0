// Package lvs tests keepalived's load balancer behind a VIP. It needs IPVS, so it runs in a virtual machine.
package lvs

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/vm"
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestLongInMachine(t *testing.T) {
	need.Tools(t, "keepalived")
	bin, err := harness.Binaries(t.Context())
	need.OK(t, err)
	vm.Run(t, vm.Options{
		Package:   "vipd/e2e/lvs",
		Pattern:   "^TestBalancingContinues$",
		Modules:   append([]string{"ip_vs", "ip_vs_rr"}, vm.DefaultModules...),
		Programs:  []string{"ip", "keepalived", filepath.Join(bin, "vipd"), filepath.Join(bin, "vipctl")},
		Env:       []string{"VIPD_BIN=" + bin},
		MemoryMiB: 1024,
	})
}

const (
	virtual = "10.9.0.50"
	// balancer uses direct routing to a real server that is also a cluster member.
	balancer = `vrrp_instance web {
    interface eth0
    virtual_router_id 51
    priority %d
    virtual_ipaddress {
        ` + virtual + `/24
    }
}
virtual_server ` + virtual + ` 80 {
    delay_loop 1
    lb_algo rr
    lb_kind DR
    protocol TCP
    real_server %s 80 {
        TCP_CHECK {
            connect_timeout 3
        }
    }
}
`
)

// After the import of a load-balancing pair, vipd holds the VIP and keepalived keeps balancing. A client is still served
// when the VIP moves to the other host.
func TestBalancingContinues(t *testing.T) {
	if !vm.Inside() {
		t.Skip("runs in the virtual machine")
	}
	const waitTimeout = 90 * time.Second // every instruction in the machine is emulated
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	c, err := harness.Create(ctx, harness.Options{Nodes: 3, Profile: "wan"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	s := &harness.Scenario{T: t, Cluster: c, Timeout: waitTimeout}
	directors := s.Nodes[:2]
	server := s.Nodes[2].Host
	startRealServer(s, server)

	dir := t.TempDir()
	specification := filepath.Join(dir, "vips.yaml")
	rest := filepath.Join(dir, "lvs.conf")
	args := []string{"import", "--out", specification, "--rest", rest}
	for i, n := range directors {
		file := filepath.Join(dir, n.Name)
		s.Must(os.WriteFile(file, fmt.Appendf(nil, balancer, 110-i, server.IPv4.Addr()), 0o600))
		args = append(args, "--node", n.Name+"="+file)
	}
	vipctl(s, args...)
	vipctl(s, "apply", "-f", specification)
	for _, n := range directors {
		p, err := n.Host.Start(lab.Spec{Name: "keepalived", Path: "/usr/sbin/keepalived", Args: []string{
			"--dont-fork", "--log-console", "--check", "--use-file", rest,
			"--pid", filepath.Join(n.Host.Dir, "keepalived.pid"), "--checkers_pid", filepath.Join(n.Host.Dir, "checkers.pid"),
		}})
		s.Must(err)
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("log of keepalived on %s:\n%s", n, p.Log(8<<10))
			}
		})
	}

	s.Await("the client is served", func(ctx context.Context) error { return request(ctx, s) })
	vipctl(s, "move", "web", directors[1].Name)
	s.Must(s.AwaitHolder(s.Wait(), "web", directors[1]))
	last := time.Now()
	longest := time.Duration(0)
	for end := last.Add(5 * time.Second); time.Now().Before(end); {
		if request(t.Context(), s) == nil {
			longest = max(longest, time.Since(last))
			last = time.Now()
		}
	}
	t.Logf("longest outage after the move: %v", max(longest, time.Since(last)))
	if time.Since(last) > time.Second {
		t.Error("the client is no longer served")
	}
}

// startRealServer makes a host the real server: it gets the VIP without ARP, and runs a service.
func startRealServer(s *harness.Scenario, h *lab.Host) {
	s.Must(h.Do(func() error {
		if out, err := exec.Command("ip", "address", "add", virtual+"/32", "dev", "lo").CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		l, err := net.Listen("tcp", ":80")
		if err != nil {
			return err
		}
		s.Cleanup(func() { l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = c.Write([]byte("x"))
				c.Close()
			}
		}()
		return nil
	}))
}

// request returns nil if the client gets a response from the service.
func request(ctx context.Context, s *harness.Scenario) error {
	return s.Lab.Client.Do(func() error {
		d := net.Dialer{Timeout: time.Second}
		c, err := d.DialContext(ctx, "tcp", virtual+":80")
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Read(make([]byte, 1))
		return err
	})
}

func vipctl(s *harness.Scenario, args ...string) {
	bin, err := harness.Binaries(s.Context())
	s.Must(err)
	if out, err := exec.CommandContext(s.Wait(), bin+"/vipctl",
		append([]string{"--socket", s.Nodes[0].Socket}, args...)...).CombinedOutput(); err != nil {
		s.Fatalf("vipctl %q: %v\n%s", args, err, out)
	}
}
