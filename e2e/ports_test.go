package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"vipd/cluster/api"
	"vipd/cmd/vipctl/doctor"
	"vipd/e2e/harness"
)

// occupy binds a port on all addresses of a node's host, as another program would.
func (s *scenario) occupy(n *harness.Node, protocol string, port int) (socket io.Closer) {
	s.Helper()
	s.Must(n.Host.Do(func() (err error) {
		if protocol == "UDP" {
			socket, err = net.ListenPacket("udp4", fmt.Sprint(":", port))
		} else {
			socket, err = net.Listen("tcp4", fmt.Sprint(":", port))
		}
		return err
	}))
	s.Cleanup(func() { socket.Close() })
	return socket
}

// If another program uses one of vipd's ports, init, join and doctor name the port and the key that changes it. The failed
// commands leave nothing behind, and do not use up the token.
func TestPortInUse(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	n, err := s.AddHost(s.Wait(), "newcomer", harness.NodeOptions{})
	s.Must(err)
	token, err := api.Call(s.Wait(), s.Nodes[0].Client, api.TokenRequest{})
	s.Must(err)
	for _, tt := range []struct {
		protocol, key string
		port          int
	}{{"TCP", "gossip_port", 7956}, {"UDP", "gossip_port", 7956}, {"TCP", "cluster_port", 7957}} {
		socket := s.occupy(n, tt.protocol, tt.port)
		want := fmt.Sprintf("another program uses %s port %d (%s)", tt.protocol, tt.port, tt.key)
		_, initErr := api.Call(s.Wait(), n.Client, api.InitRequest{})
		_, joinErr := api.Call(s.Wait(), n.Client, api.JoinRequest{Token: token.Token})
		for command, err := range map[string]error{"init": initErr, "join": joinErr} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", command, err, want)
			}
		}
		found, _ := s.runDoctor(n)
		if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return strings.Contains(f.Text, want) }) {
			t.Errorf("doctor: got %+v, want %q", found, want)
		}
		s.Must(socket.Close())
	}

	// Docker Swarm and MetalLB use this port.
	s.occupy(n, "TCP", 7946)
	s.occupy(n, "UDP", 7946)
	_, err = api.Call(s.Wait(), n.Client, api.JoinRequest{Token: token.Token})
	s.Must(err)
	found, _ := s.runDoctor(n)
	if slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.About == "port" }) {
		t.Errorf("doctor reports the member's own ports: %+v", found)
	}
}

// A firewall that allows only TCP leaves a joining host without a lease. doctor names the port, and the join completes as soon
// as that is open.
func TestJoinWithoutUDP(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	first := s.Nodes[0]
	n, err := s.AddHost(s.Wait(), "newcomer", harness.NodeOptions{})
	s.Must(err)
	const rules = "add table inet site; add chain inet site in { type filter hook input priority 0; }; " +
		"add rule inet site in udp dport 7956 drop"
	s.Must(n.Host.Command(s.Wait(), "nft", rules).Run())
	var joining errgroup.Group
	joining.Go(func() error {
		_, err := s.Join(s.Context(), n, first)
		return err
	})

	s.Await("doctor names the port", func(context.Context) error {
		found, _ := s.runDoctor(n)
		namesPort := func(f doctor.Finding) bool {
			return f.About == "peer" && strings.Contains(f.Remedy, "allow UDP port 7956")
		}
		if !slices.ContainsFunc(found, namesPort) {
			return fmt.Errorf("found %+v", found)
		}
		return nil
	})
	s.Must(n.Host.Command(s.Wait(), "nft", "delete table inet site").Run())
	s.Must(joining.Wait())
}

// The default route of a host can lead through a network that the other hosts cannot reach. join and doctor then name the
// address that vipd has chosen, and the key that changes it.
func TestDefaultRouteOnAnotherNetwork(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	const natAddress = "10.0.2.15"
	addHostBehindNAT := func(name string) *harness.Node {
		n, err := s.AddHost(s.Wait(), name, harness.NodeOptions{})
		s.Must(err)
		s.Must(n.Terminate(s.Wait()))
		s.ip(n, "link", "add", "nat0", "up", "type", "bridge")
		s.ip(n, "addr", "add", natAddress+"/24", "dev", "nat0")
		s.ip(n, "route", "replace", "default", "via", "10.0.2.2")
		s.useDefaultRouteAddress(n)
		s.Must(n.Start(s.Wait()))
		return n
	}
	first := addHostBehindNAT("first")
	n := addHostBehindNAT("newcomer")
	_, err := api.Call(s.Wait(), first.Client, api.InitRequest{})
	s.Must(err)

	_, err = s.Join(s.Wait(), n, first)
	for _, want := range []string{natAddress, "this host's own address", "set `listen`"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("join: got %v, want an error with %q", err, want)
		}
	}
	found, _ := s.runDoctor(n)
	namesKey := func(f doctor.Finding) bool {
		return strings.Contains(f.Text, natAddress) && strings.Contains(f.Remedy, "set `listen`")
	}
	if !slices.ContainsFunc(found, namesKey) {
		t.Errorf("doctor: got %+v, want a finding with the address and the key", found)
	}
}

func TestJoinFromLoopback(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	n, err := s.AddHost(s.Wait(), "newcomer", harness.NodeOptions{Loopback: true})
	s.Must(err)
	if _, err := s.Join(s.Wait(), n, s.Nodes[0]); err == nil || !strings.Contains(err.Error(), "set `listen`") {
		t.Errorf("join: got %v, want an error that names the key", err)
	}
}

// A cluster on a loopback address works, but no other host can join it. init names the key, and removing that key is enough.
func TestInitOnLoopback(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	first, err := s.AddHost(s.Wait(), "first", harness.NodeOptions{Loopback: true})
	s.Must(err)
	var progress []string
	client := api.NewClient(first.Socket, func(message string) { progress = append(progress, message) })
	_, err = api.Call(s.Wait(), client, api.InitRequest{})
	s.Must(err)
	if !strings.Contains(strings.Join(progress, "\n"), "set `listen`") {
		t.Errorf("init printed %q, want a message that names the key", progress)
	}

	s.Must(first.Terminate(s.Wait()))
	s.addDefaultRoute(first)
	s.useDefaultRouteAddress(first)
	s.Must(first.Start(s.Wait()))
	_, err = api.Call(s.Wait(), first.Client, api.InitRequest{}) // On a member, init only waits for the lease.
	s.Must(err)
	n, err := s.AddHost(s.Wait(), "newcomer", harness.NodeOptions{})
	s.Must(err)
	_, err = s.Join(s.Wait(), n, first)
	s.Must(err)
}
