package main

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/lab"
)

// A workload is a kind of packet whose cost is measured.
type workload struct {
	id, title string
	open      func(context.Context, *cluster, *packetPath) error
}

var workloads = []workload{
	{"to", "To the VIP, on the holder", func(_ context.Context, c *cluster, p *packetPath) error {
		return p.connect(c.lab.Client, netip.MustParseAddr(clientAddress), c.lab.Hosts[0], vip)
	}},
	{"from", "From the VIP, on the holder", func(_ context.Context, c *cluster, p *packetPath) error {
		return p.connect(c.lab.Hosts[0], vip, c.lab.Client, netip.MustParseAddr(clientAddress))
	}},
	{"standby", "To a standby's own address", func(_ context.Context, c *cluster, p *packetPath) error {
		return p.connect(c.lab.Client, netip.MustParseAddr(clientAddress), c.lab.Hosts[1], netip.MustParseAddr(hostAddress(2)))
	}},
	{"routed", "Routed by the holder, without a VIP", openRouted},
}

// openRouted sends from the client through the first host to an interface that discards the packets.
func openRouted(ctx context.Context, c *cluster, p *packetPath) error {
	const addSink = `ip link add out up type veth peer sink && ip link set sink up && ip address add 10.77.0.1/24 dev out &&
		ip neighbour add 10.77.0.2 lladdr 02:00:00:00:00:02 dev out && sysctl -qw net.ipv4.ip_forward=1`
	route := c.lab.Client.Command(ctx, "ip", "route", "add", "10.77.0.2", "via", hostAddress(1))
	if err := errors.Join(c.machines[0].run(ctx, addSink), describeFailure(route.CombinedOutput())); err != nil {
		return err
	}
	return p.connect(c.lab.Client, netip.MustParseAddr(clientAddress), nil, netip.MustParseAddr("10.77.0.2"))
}

// A packetPath is a pair of UDP sockets. A veth delivers a packet within the sender's system call, so the CPU time of one thread covers
// the sender, the switch and the receiver.
type packetPath struct {
	sockets []int // the sender's, and the receiver's if there is one
}

// connect opens the sockets. receiver may be nil.
func (p *packetPath) connect(sender *lab.Host, from netip.Addr, receiver *lab.Host, to netip.Addr) error {
	const port = 9
	destination := &unix.SockaddrInet4{Addr: to.As4(), Port: port}
	if err := p.bind(sender, &unix.SockaddrInet4{Addr: from.As4()}); err != nil {
		return err
	}
	if receiver != nil {
		if err := p.bind(receiver, destination); err != nil {
			return err
		}
	}
	return unix.Connect(p.sockets[0], destination)
}

func (p *packetPath) bind(h *lab.Host, address unix.Sockaddr) error {
	return h.Do(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		p.sockets = append(p.sockets, fd)
		return errors.Join(unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 2}), unix.Bind(fd, address))
	})
}

// burst sends packets for a few milliseconds, and returns the CPU time of one. The goroutine must be locked to its thread.
func (p *packetPath) burst() (time.Duration, error) {
	const packets = 500
	payload := make([]byte, 18) // This fills the shortest Ethernet frame.
	began := threadTime()
	for range packets {
		if _, err := unix.Write(p.sockets[0], payload); err != nil {
			return 0, err
		}
		for _, receiver := range p.sockets[1:] {
			if _, err := unix.Read(receiver, payload); err != nil {
				return 0, err
			}
		}
	}
	return (threadTime() - began) / packets, nil
}

func threadTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // Linux always has this clock.
	return time.Duration(now.Nano())
}

func (p *packetPath) close() {
	for _, fd := range p.sockets {
		unix.Close(fd)
	}
}
