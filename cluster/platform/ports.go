package platform

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"syscall"
)

// The keys of the node file that set the ports.
const (
	GossipPortKey  = "gossip_port"
	ClusterPortKey = "cluster_port"
)

// PortError says that the daemon cannot listen on one of its ports.
type PortError struct {
	// Key is the key of the node file that sets the port.
	Key string
	// Protocol is "TCP" or "UDP".
	Protocol string
	At       netip.AddrPort
	Err      error
}

func (e *PortError) Error() string { return e.Cause() + "; " + e.Remedy() }
func (e *PortError) Unwrap() error { return e.Err }

// Cause says why the port cannot be used.
func (e *PortError) Cause() string {
	port := fmt.Sprintf("%s port %d (%s) on %s", e.Protocol, e.At.Port(), e.Key, e.At.Addr())
	switch {
	case errors.Is(e.Err, syscall.EADDRINUSE):
		return "another program uses " + port
	case errors.Is(e.Err, syscall.EACCES):
		return "vipd lacks the privileges for " + port
	}
	return fmt.Sprintf("cannot listen on %s: %v", port, e.Err)
}

// Remedy tells the operator what to do.
func (e *PortError) Remedy() string {
	change := fmt.Sprintf("set `%s` in the node file and restart vipd", e.Key)
	switch {
	case errors.Is(e.Err, syscall.EADDRINUSE):
		return fmt.Sprintf("stop that program, which `ss -tulnp sport = :%d` shows, or %s", e.At.Port(), change)
	case errors.Is(e.Err, syscall.EACCES):
		return "to use a port above 1023, " + change
	}
	return "correct `listen` in the node file and restart vipd"
}

// CheckPorts binds each of a node's ports for a moment, and returns an error for each one that cannot be bound.
func CheckPorts(network Network, addresses []netip.Addr, gossipPort, clusterPort int) (problems []*PortError) {
	for _, ip := range addresses {
		gossip := netip.AddrPortFrom(ip, uint16(gossipPort))
		for _, port := range []*PortError{
			{Key: GossipPortKey, Protocol: "TCP", At: gossip},
			{Key: GossipPortKey, Protocol: "UDP", At: gossip},
			{Key: ClusterPortKey, Protocol: "TCP", At: netip.AddrPortFrom(ip, uint16(clusterPort))},
		} {
			if port.Err = tryBinding(network, port.Protocol, port.At); port.Err != nil {
				problems = append(problems, port)
			}
		}
	}
	return problems
}

func tryBinding(network Network, protocol string, at netip.AddrPort) (err error) {
	var socket io.Closer
	if protocol == "UDP" {
		socket, err = network.ListenPackets(at)
	} else {
		socket, err = network.Listen(at)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}
