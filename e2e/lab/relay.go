package lab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// relay passes a cable's frames through this process, to impair them on kernels without netem. The switch's end of the
// cable is taken out of the bridge, and a tap device takes its place.
//
// Each frame carries a virtio-net header, which preserves checksum and segmentation offload across the relay.
type relay struct {
	tap   netlink.Link
	ends  [2]*os.File // tap, cable
	tasks sync.WaitGroup
}

const (
	virtioHeader = 10
	largestFrame = virtioHeader + 1<<16 + 64
	// socketBuffer is the size in bytes of the kernel buffer that holds frames while this process is busy.
	socketBuffer = 4 << 20
)

// Impair delays, reorders or duplicates the cable's frames until [Port.Repair] is called.
func (p *Port) Impair(t Impairment) error {
	if err := p.removeRelay(); err != nil {
		return err
	}
	r, err := p.openRelay()
	if err != nil {
		return fmt.Errorf("relay %s: %w", p, err)
	}
	// The filter must cover the tap before the first frame passes through it.
	p.lab.mu.Lock()
	p.relay = r
	err = p.lab.applyFilter()
	p.lab.mu.Unlock()
	nl := p.lab.Switch.nl
	if err == nil {
		err = errors.Join(nl.LinkSetNoMaster(p.link), nl.LinkSetMaster(r.tap, p.bridge), nl.LinkSetUp(r.tap))
	}
	if err != nil {
		return fmt.Errorf("relay %s: %w", p, errors.Join(err, p.removeRelay()))
	}
	r.forward(0, 1, t)
	r.forward(1, 0, t)
	return nil
}

// links returns the links that represent the port in a bridge, or are about to. The caller holds the lab's mutex.
func (p *Port) links() []netlink.Link {
	if p.relay == nil {
		return []netlink.Link{p.link}
	}
	return []netlink.Link{p.link, p.relay.tap}
}

// bridged returns the link that is attached to the bridge.
func (p *Port) bridged() netlink.Link {
	p.lab.mu.Lock()
	defer p.lab.mu.Unlock()
	links := p.links()
	return links[len(links)-1]
}

// removeRelay stops the relay and leaves the cable detached from the bridge.
func (p *Port) removeRelay() error {
	p.lab.mu.Lock()
	defer p.lab.mu.Unlock()
	r := p.relay
	if r == nil {
		return nil
	}
	p.relay = nil
	if err := errors.Join(r.close(), p.lab.applyFilter()); err != nil {
		return fmt.Errorf("stop the relay of %s: %w", p, err)
	}
	return nil
}

// close stops the relay. The kernel deletes the tap when its file is closed.
func (r *relay) close() error {
	err := errors.Join(r.ends[0].Close(), r.ends[1].Close())
	r.tasks.Wait()
	return err
}

// stopRelays stops the relays of hosts that are about to be removed. In a lab that is kept, those cables stay cut.
func stopRelays(hosts []*Host) error {
	var errs []error
	for _, h := range hosts {
		if h == nil {
			continue
		}
		for _, p := range append([]*Port{h.Port, h.Second}, h.ExtraPorts...) {
			if p != nil {
				errs = append(errs, p.removeRelay())
			}
		}
	}
	return errors.Join(errs...)
}

func (p *Port) openRelay() (*relay, error) {
	r, name := &relay{}, "via-"+p.link.Name
	err := p.lab.Switch.Do(func() (err error) {
		if r.ends[0], err = openTap(name); err != nil {
			return fmt.Errorf("create tap %s: %w", name, err)
		}
		if r.ends[1], err = openCable(p.link.Index); err != nil {
			return errors.Join(fmt.Errorf("open %s: %w", p, err), r.ends[0].Close())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if r.tap, err = p.lab.Switch.nl.LinkByName(name); err != nil {
		return nil, errors.Join(err, r.close())
	}
	return r, nil
}

func openTap(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// openCable opens a packet socket that receives and sends all frames of a link.
func openCable(index int) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	for option, value := range map[int]int{unix.PACKET_VNET_HDR: 1, unix.PACKET_IGNORE_OUTGOING: 1} {
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_PACKET, option, value))
	}
	all := uint16(unix.ETH_P_ALL<<8&0xff00 | unix.ETH_P_ALL>>8) // network byte order
	err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, socketBuffer),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: index}))
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "cable"), nil
}

// forward forwards frames from one end to the other until both ends are closed.
func (r *relay) forward(from, to int, t Impairment) {
	read := make(chan frame, 64)
	r.tasks.Go(func() {
		defer close(read)
		for buffer := make([]byte, largestFrame); ; {
			n, err := r.ends[from].Read(buffer)
			switch {
			case err == nil:
				read <- frame{append([]byte(nil), buffer[:n]...), time.Now()}
			case !errors.Is(err, unix.ENETDOWN): // The socket is closed, or its namespace is gone.
				return
			}
		}
	})
	r.tasks.Go(func() { r.deliver(read, to, lane{impairment: t, random: rand.Int64N}) })
}

// deliver writes each frame when it is due. A frame that cannot be written, for example to a link that is down, is lost.
func (r *relay) deliver(read <-chan frame, to int, l lane) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case f, open := <-read:
			if !open {
				return
			}
			l.send(f.data, f.due)
		case <-timer.C:
		}
		for _, data := range l.arrived(time.Now()) {
			if _, err := r.ends[to].Write(data); errors.Is(err, os.ErrClosed) {
				break
			}
		}
		if len(l.frames) > 0 {
			timer.Reset(time.Until(l.frames[0].due))
		}
	}
}
