package systemd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// serverAddress is a server on the gateways' uplink. It is also the provider's router, and has no route to the LAN.
	serverAddress = "203.0.113.1"
	serverPort    = "7000"
	// flowCount is the number of connections through the gateways.
	flowCount = 40
	// flowTimeout is how long a connection may stall before it counts as lost. It allows for TCP's backoff.
	flowTimeout = 30 * time.Second
)

// keepalivedConfig does the job of the guide's specification, with the same script. Its parameter is the priority.
const keepalivedConfig = `global_defs {
	script_user root
}
vrrp_instance gateway {
	interface eth0
	virtual_router_id 51
	priority %d
	virtual_ipaddress {
		192.168.1.100/24
		203.0.113.100/24 dev eth1
	}
	notify_master "/etc/vipd/scripts/conntrack primary"
	notify_backup "/etc/vipd/scripts/conntrack backup"
}
`

// All connections through the guide's gateways survive planned moves. After a crash of the holder, at least as many
// survive as with keepalived on the same hosts.
func TestLongStatefulFirewallGuide(t *testing.T) {
	s := formForGuide(t)
	first, second := s.hosts[0], s.hosts[1]
	s.startServer()
	s.page("docs/guides/stateful-firewall.md").follow()

	flows := s.openFlows(first)
	for _, to := range []*host{first, second, first} {
		to.run("vipctl move gateway " + to.Name)
		to.awaitGateway()
		if n := flows.survivors(); n != flowCount {
			t.Fatalf("%d of %d connections survived the move to %s", n, flowCount, to)
		}
	}

	// The worst case is a holder that is also the Raft leader, which host1 has been since it created the cluster.
	first.run(`apt install -y jq && vipctl status -o json | jq -e '.leader == "host1"'`)
	withVipd := s.crashGateway(flows, first, second)

	first.boot()
	second.run("vipctl group delete gateway")
	for i, h := range []*host{first, second} {
		h.run(interactiveShell + "apt install -y keepalived")
		h.input("cat >/etc/keepalived/keepalived.conf && systemctl restart keepalived",
			fmt.Sprintf(keepalivedConfig, 110-10*i))
		first.awaitGateway()
	}
	withKeepalived := s.crashGateway(s.openFlows(second), first, second)

	t.Logf("of %d connections, %d survived a crash with vipd and %d with keepalived", flowCount, withVipd, withKeepalived)
	if withKeepalived == 0 {
		t.Error("no connection survived with keepalived, so the comparison proves nothing")
	}
	if withVipd < withKeepalived {
		t.Error("fewer connections survived with vipd than with keepalived")
	}
}

// awaitGateway waits until the host has the gateway's address on the uplink.
func (h *host) awaitGateway() {
	h.Helper()
	h.run("until ip address show dev eth1 | grep -q 203.0.113.100; do sleep .1; done")
}

// crashGateway cuts the power of the holder, and returns how many of the connections continue through the standby.
func (s *scenario) crashGateway(f flows, holder, standby *host) int {
	s.Helper()
	holder.powerOff()
	standby.awaitGateway()
	defer f.close()
	return f.survivors()
}

// startServer adds a server to the uplink, and routes the client's packets for it through the gateways.
func (s *scenario) startServer() {
	s.Helper()
	server, err := s.Lab.AddHost("server")
	s.Must(err)
	s.Must(server.Command(s.Context(), "ip", "address", "add", serverAddress+"/24", "dev", "eth1").Run())
	route := []string{"route", "add", serverAddress, "via", virtual.String(), "src", client.String()}
	s.Must(s.Lab.Client.Command(s.Context(), "ip", route...).Run())

	var listener net.Listener
	s.Must(server.Do(func() (err error) {
		listener, err = net.Listen("tcp", ":"+serverPort)
		return err
	}))
	ctx := s.Context()
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { conn.Close() })
			running.Go(func() { _, _ = io.Copy(conn, conn) }) // ends with the connection
			running.Go(func() { sendDots(conn) })
		}
	})
	s.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
}

// sendDots keeps a connection busy until it fails, so that packets reach a new holder as soon as it has the address.
func sendDots(conn net.Conn) {
	for range time.Tick(100 * time.Millisecond) {
		if _, err := io.WriteString(conn, "."); err != nil {
			return
		}
	}
}

// flows are connections from the client to the server.
type flows []net.Conn

// openFlows connects to the server, and waits until the standby's conntrackd knows all the connections.
func (s *scenario) openFlows(standby *host) flows {
	s.Helper()
	var f flows
	s.Cleanup(func() { f.close() })
	for range flowCount {
		s.Must(s.Lab.Client.Do(func() error {
			conn, err := net.DialTimeout("tcp", net.JoinHostPort(serverAddress, serverPort), flowTimeout)
			if err == nil {
				f = append(f, conn)
			}
			return err
		}))
	}
	for _, conn := range f {
		port := strconv.Itoa(conn.LocalAddr().(*net.TCPAddr).Port)
		standby.run("until conntrackd -e | grep -q 'ESTABLISHED.* sport=" + port + " '; do sleep .1; done")
	}
	return f
}

// survivors returns how many of the connections still carry data in both directions.
func (f flows) survivors() int {
	var count atomic.Int32
	var running sync.WaitGroup
	for _, conn := range f {
		running.Go(func() {
			if echo(conn) == nil {
				count.Add(1)
			}
		})
	}
	running.Wait()
	return int(count.Load())
}

func echo(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(flowTimeout)); err != nil {
		return err
	}
	_, writeErr := io.WriteString(conn, "?")
	_, readErr := bufio.NewReader(conn).ReadString('?')
	return errors.Join(writeErr, readErr)
}

func (f flows) close() {
	for _, conn := range f {
		conn.Close()
	}
}
