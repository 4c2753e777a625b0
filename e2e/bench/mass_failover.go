package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/lab"
)

const (
	massFailoverID = "mass-failover"
	// massFailoverTimeout is the time after which the addresses that have not moved count as down.
	massFailoverTimeout = 30 * time.Second
)

// massFailoverJob cuts off a host that holds a number of addresses. The downtime of its trial is that of the last address.
func (r *runner) massFailoverJob(addresses, round int) job {
	return job{id: massFailoverID, round: round, run: func(ctx context.Context, c *cluster) error {
		t, err := c.failOverAll(ctx, addresses)
		if err != nil {
			return err
		}
		r.log.Printf("%s %s: %s", c.id, massFailoverID, cell{t}.summary(fault{}))
		r.record(func(results *results) { results.Trials = append(results.Trials, t) })
		return nil
	}}
}

// failOverAll measures the time from a cut until other hosts have announced all addresses. The probe cannot watch so many.
func (c *cluster) failOverAll(ctx context.Context, addresses int) (trial, error) {
	holder, err := c.settle(ctx)
	if err != nil {
		return trial{}, err
	}
	err = c.retry(ctx, func() error { return c.checkHoldsAll(ctx, holder, addresses) })
	if err := errors.Join(err, sleep(ctx, 2*idleWarmUp)); err != nil { // Both products repeat their announcements for 5 s.
		return trial{}, err
	}
	if err := errors.Join(c.product.ready(ctx, c, holder), c.checkHoldsAll(ctx, holder, addresses)); err != nil {
		return trial{}, fmt.Errorf("the idle cluster did not stay healthy: %w", err)
	}
	if err := sleep(ctx, c.randomPhase()); err != nil {
		return trial{}, err
	}
	capture, err := captureARP(c.lab.Client)
	if err != nil {
		return trial{}, err
	}
	defer capture.close()

	began := time.Now()
	if err := holder.Cut(); err != nil {
		return trial{}, err
	}
	t := trial{Setting: c.id, Fault: massFailoverID, Moved: true}
	announced := map[netip.Addr]bool{}
	for len(announced) < addresses && time.Since(began) < massFailoverTimeout {
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return trial{}, err
		}
		capture.announcements(func(ip netip.Addr, by net.HardwareAddr, at time.Time) {
			if !announced[ip] && !bytes.Equal(by, holder.MAC) {
				announced[ip] = true
				t.Downtime = at.Sub(began)
			}
		})
	}
	t.EndedDown = len(announced) < addresses
	return t, nil
}

// checkHoldsAll returns an error unless the holder has a number of VIPs, and no other machine has any.
func (c *cluster) checkHoldsAll(ctx context.Context, holder *machine, addresses int) error {
	for _, m := range c.machines {
		want := 1 // its own address
		if m == holder {
			want += addresses
		}
		out, err := m.output(ctx, "ip -4 -o address show dev eth0 | wc -l")
		if err != nil {
			return err
		}
		if got := leadingNumber(out); got != want {
			return fmt.Errorf("%s has %d addresses instead of %d", m, got, want)
		}
	}
	return nil
}

// arpCapture receives the ARP packets of a host, with the kernel's timestamps.
type arpCapture struct{ fd int }

func captureARP(h *lab.Host) (c arpCapture, err error) {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP))
	err = h.Do(func() error {
		c.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(protocol))
		return err
	})
	if err != nil {
		return c, err
	}
	err = errors.Join(
		unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20),
		unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1))
	if err != nil {
		c.close()
	}
	return c, err
}

func (c arpCapture) close() { unix.Close(c.fd) }

// announcements calls visit for each gratuitous ARP that has arrived since the last call, oldest first.
func (c arpCapture) announcements(visit func(ip netip.Addr, by net.HardwareAddr, at time.Time)) {
	packet := make([]byte, 28) // RFC 826, for Ethernet and IPv4
	control := make([]byte, unix.CmsgSpace(16))
	for {
		if _, _, _, _, err := unix.Recvmsg(c.fd, packet, control, 0); err != nil {
			return
		}
		mac, sender, target := packet[8:14], [4]byte(packet[14:]), [4]byte(packet[24:])
		stamp := control[unix.CmsgLen(0):] // struct __kernel_timespec
		if sender == target {
			seconds, nanoseconds := binary.NativeEndian.Uint64(stamp), binary.NativeEndian.Uint64(stamp[8:])
			visit(netip.AddrFrom4(sender), mac, time.Unix(int64(seconds), int64(nanoseconds)))
		}
	}
}
