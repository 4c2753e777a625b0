package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

const databasePort = 5432

// listenOnAllHosts opens the database's port. The kernel completes handshakes without Accept.
func (s *scenario) listenOnAllHosts() {
	for _, n := range s.Nodes {
		s.Must(n.Host.Do(func() error {
			listener, err := net.Listen("tcp", fmt.Sprintf(":%d", databasePort))
			if err == nil {
				s.Cleanup(func() { listener.Close() })
			}
			return err
		}))
	}
}

// waitingClient opens a connection that sends nothing, not even keepalives.
func (s *scenario) waitingClient(from *lab.Host, addr netip.Addr) (conn net.Conn) {
	s.Helper()
	s.Must(from.Do(func() (err error) {
		dialer := net.Dialer{KeepAlive: -1}
		conn, err = dialer.DialContext(s.Wait(), "tcp", netip.AddrPortFrom(addr, databasePort).String())
		return err
	}))
	s.Cleanup(func() { conn.Close() })
	return conn
}

func (s *scenario) expectRead(who string, conn net.Conn, timeout time.Duration, want error) {
	s.Helper()
	s.Must(conn.SetReadDeadline(time.Now().Add(timeout)))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, want) {
		s.Errorf("%s, connected to %s, got %v; want %v", who, conn.RemoteAddr(), err, want)
	}
}

// Clients that only wait for data learn of every change of the holder, even behind a stateful firewall.
func TestWaitingClientsAreReset(t *testing.T) {
	t.Parallel()
	// The first tickle follows the address by 10 ms, and the last by 2.6 s.
	const limit = 2 * time.Second
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3}))
	s.awaitHealthy()
	s.listenOnAllHosts()
	first, second := s.Nodes[0], s.Nodes[1]
	firewall := s.Lab.Client.Command(s.Wait(), "nft", "-f", "-")
	firewall.Stdin = strings.NewReader(fmt.Sprintf(`table inet firewall {
		chain input { type filter hook input priority 0; tcp sport %d ct state invalid drop; }
	}`, databasePort))
	s.Must(firewall.Run())
	connectAll := func() (conns []net.Conn) {
		for range 10 { // The firewall passes a quarter of the bare ACKs by chance.
			conns = append(conns, s.waitingClient(s.Lab.Client, web4), s.waitingClient(s.Lab.Client, web6))
		}
		return conns
	}

	g := harness.Group("web", web4.String()+"/24", web6.String()+"/64")
	g.Priorities = map[string]int{first.Name: 150}
	g.KeepConnections = true
	s.apply(g)
	w := s.watch(web4, web6)
	w.awaitHeld("web", first, web4, web6)

	w.step("web moves there and back with keep_connections")
	kept := s.waitingClient(s.Lab.Client, web4)
	s.move("web", second)
	w.awaitHeld("web", second, web4, web6)
	s.move("web", first)
	w.awaitHeld("web", first, web4, web6)
	s.expectRead("the client with keep_connections", kept, 100*time.Millisecond, os.ErrDeadlineExceeded)

	w.step("web moves to %s", second)
	g.KeepConnections = false
	s.apply(g)
	conns := connectAll()
	local := s.waitingClient(first.Host, web4)
	s.move("web", second)
	w.awaitHeld("web", second, web4, web6)
	for _, conn := range conns {
		s.expectRead("after a move, a client", conn, limit, syscall.ECONNRESET)
	}
	s.Must(local.SetReadDeadline(time.Now().Add(limit)))
	if _, err := local.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNABORTED) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client on the old holder got %v, want an aborted connection", err)
	}
	s.Await("the old holder has closed its sockets", func(ctx context.Context) error {
		filter := fmt.Sprintf("sport = :%d", databasePort)
		sockets, err := first.Host.Command(ctx, "ss", "--no-header", "--tcp", "state", "established", filter).Output()
		if err == nil && len(sockets) > 0 {
			return fmt.Errorf("it has:\n%s", sockets)
		}
		return err
	})

	w.step("%s crashes", second)
	conns = connectAll()
	w.observe(2 * time.Second) // The holder lists its connections once per second.
	s.Must(second.Host.Cut())
	s.Must(second.KillAll())
	w.awaitTakeover("web", second, web4, web6)
	for _, conn := range conns {
		s.expectRead("after a crash, a client", conn, limit, syscall.ECONNRESET)
	}
}
