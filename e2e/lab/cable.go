package lab

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// damageState describes the damage to a cable: which direction is cut, seen from the host, and the random frame loss
// in both directions, in parts per thousand.
type damageState struct {
	in, out bool
	lost    uint32
}

// Cut disconnects the host from the network without a loss of carrier, as when an upstream switch fails.
func (p *Port) Cut() error {
	if err := p.lab.Switch.nl.LinkSetNoMaster(p.bridged()); err != nil {
		return fmt.Errorf("cut %s: %w", p, err)
	}
	return nil
}

// CutCarrier pulls the cable: the host's interface loses its carrier.
func (p *Port) CutCarrier() error {
	if err := p.lab.Switch.nl.LinkSetDown(p.link); err != nil {
		return fmt.Errorf("pull %s: %w", p, err)
	}
	return nil
}

// CutInbound drops every frame to the host. Frames from the host still arrive.
func (p *Port) CutInbound() error {
	return p.setDamage(func(d *damageState) { d.in = true })
}

// CutOutbound drops every frame from the host. Frames to the host still arrive.
func (p *Port) CutOutbound() error {
	return p.setDamage(func(d *damageState) { d.out = true })
}

// DropFrames drops random frames in both directions, at a rate given in parts per thousand.
func (p *Port) DropFrames(perMille uint32) error {
	return p.setDamage(func(d *damageState) { d.lost = perMille })
}

// Throttle limits the bandwidth towards the host. Excess frames are queued for up to 200 ms and then dropped.
func (p *Port) Throttle(bytesPerSecond uint64) error {
	return p.shape("throttle", &netlink.Tbf{
		QdiscAttrs: p.qdisc(),
		Rate:       bytesPerSecond,
		Limit:      uint32(bytesPerSecond / 5),
		Buffer:     netlink.Xmittime(bytesPerSecond, throttleBurst),
	})
}

// throttleBurst is the token bucket size of a throttled cable, in bytes. It must exceed one frame.
const throttleBurst = 4 << 10

func (p *Port) qdisc() netlink.QdiscAttrs {
	return netlink.QdiscAttrs{LinkIndex: p.link.Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT}
}

// shape replaces the queueing discipline on the switch's end of the cable.
func (p *Port) shape(verb string, q netlink.Qdisc) error {
	if err := p.unshape(); err != nil {
		return err
	}
	if err := p.lab.Switch.nl.QdiscAdd(q); err != nil {
		return fmt.Errorf("%s %s: %w", verb, p, err)
	}
	return nil
}

func (p *Port) unshape() error {
	err := p.lab.Switch.nl.QdiscDel(&netlink.GenericQdisc{QdiscAttrs: p.qdisc()})
	// ENOENT and EINVAL mean that the port has no queueing discipline.
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("repair %s: %w", p, err)
	}
	return nil
}

// Repair undoes all damage to this cable. Partitions and blocked pairs remain until [Lab.Heal] is called.
func (p *Port) Repair() error {
	if err := p.removeRelay(); err != nil {
		return err
	}
	if err := p.lab.Switch.nl.LinkSetMaster(p.link, p.bridge); err != nil {
		return fmt.Errorf("repair %s: %w", p, err)
	}
	if err := p.lab.Switch.nl.LinkSetUp(p.link); err != nil {
		return fmt.Errorf("repair %s: %w", p, err)
	}
	if err := p.unshape(); err != nil {
		return err
	}
	return p.setDamage(func(d *damageState) { *d = damageState{} })
}

func (p *Port) setDamage(change func(*damageState)) error {
	l := p.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.damage[p]
	after := before
	change(&after)
	if after == before {
		return nil
	}
	l.damage[p] = after
	return l.applyFilter()
}

// String returns the name of the switch port. On the first network, that is the host's name.
func (p *Port) String() string { return p.link.Name }
