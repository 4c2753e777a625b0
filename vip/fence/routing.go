package fence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// The timers of the routing table. BGP and BFD are dropped while limitTimer runs and passTimer does not.
const (
	passTimer  timerID = 0
	limitTimer timerID = 1
)

// Offsets of the ports in a TCP or UDP header.
const (
	sourcePort      = 0
	destinationPort = 2
)

// routingPackets lists the outgoing packets that Routing drops.
var routingPackets = []struct {
	name       string
	protocol   byte
	portOffset uint32
	port       uint16
}{
	{"BGP", unix.IPPROTO_TCP, destinationPort, 179},
	{"BGP", unix.IPPROTO_TCP, sourcePort, 179},
	{"BFD", unix.IPPROTO_UDP, destinationPort, 3784},
	{"multihop BFD", unix.IPPROTO_UDP, destinationPort, 4784},
}

// Routing ties this host's BGP and BFD (RFC 5880) sessions to the lease. When the lease expires, the kernel drops their
// packets, so that routers withdraw this host's routes even if every process here hangs. Dropping only BFD would not be
// enough: the routing daemons would soon open a new BGP session without it.
//
// Routing has its own table, vipd-routing. It is not safe for concurrent use.
type Routing struct {
	timers  *timerSet
	renewer renewer
}

// NewRouting returns a Routing. The first call of Pass creates its table.
func NewRouting(log *slog.Logger) *Routing {
	table := &nftables.Table{Name: Name + "-routing", Family: nftables.TableFamilyINet}
	timers := newInetTimerSet(table, routingProtocol, "BGP and BFD are dropped while timer 1 runs and timer 0 does not")
	return &Routing{timers: timers, renewer: renewer{sets: []*timerSet{timers}, log: log}}
}

// Pass lets BGP and BFD packets leave for the duration pass, and then drops them until limit has elapsed. Both are
// rounded down by up to 6 %, and limited to the range from 10 ms to a minute. While the previous pass has not elapsed,
// Pass does not wait for the nftables lock or change the ruleset's generation.
func (r *Routing) Pass(pass, limit time.Duration) error {
	updates := []timerUpdate{
		{set: r.timers, id: passTimer, timeout: roundDown(max(pass, minTimeout))},
		{set: r.timers, id: limitTimer, timeout: roundDown(max(limit, minTimeout))},
	}
	if r.renewer.sendPackets(updates) {
		return nil
	}
	err := r.renewer.start(true, updates)
	if errors.Is(err, unix.ENOENT) { // this is the first call, or another program removed the table
		err = r.create()
		if err == nil {
			err = r.renewer.start(true, updates)
		}
	}
	if err != nil {
		return fmt.Errorf("limit BGP and BFD to the lease: %w", err)
	}
	return nil
}

// Remove removes the table, so that BGP and BFD pass without a limit.
func (r *Routing) Remove() error {
	// A transaction waits for the nftables lock, and closing a socket waits for an RCU grace period. Either can outlast
	// the pass timer, which would end the sessions of a healthy host. A packet lifts the limit without waiting.
	r.renewer.sendPackets([]timerUpdate{{set: r.timers, id: limitTimer}})
	r.renewer.session = 0
	err := withConn(func(c *nftables.Conn) error {
		queueRemoval(c, r.timers.table)
		return c.Flush()
	})
	r.renewer.close()
	if err != nil {
		return fmt.Errorf("remove the limit on BGP and BFD: %w", err)
	}
	return nil
}

func (r *Routing) create() error {
	if err := withConn(r.createTable); err != nil {
		return err
	}
	return r.renewer.writer.commit(r.timers.addCommands)
}

func (r *Routing) createTable(c *nftables.Conn) error {
	table := r.timers.table
	queueRemoval(c, table)
	c.AddTable(table)
	if err := r.timers.create(c); err != nil {
		return err
	}
	r.timers.ownHook().create(c, table)
	out := addBaseChain(c, table, "out", *nftables.ChainHookOutput, 0)
	for _, p := range routingPackets {
		addRule(c, out, p.name+" after the lease has expired",
			transportProtocol(expr.CmpOpEq, p.protocol),
			loadTransport(p.portOffset, 2), equals(binary.BigEndian.AppendUint16(nil, p.port)),
			r.timers.running(limitTimer), r.timers.expired(passTimer),
			[]expr.Any{&expr.Counter{}}, verdict(expr.VerdictDrop, ""))
	}
	return c.Flush()
}
