package fence

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/ethernet"
	"golang.org/x/sys/unix"
)

const (
	// confirmTimeout is how long a renewer waits for the kernel to execute a packet. That usually happens before the
	// send call returns, but a busy kernel may defer the packet to ksoftirqd or to another CPU.
	confirmTimeout = 50 * time.Millisecond
	confirmPoll    = 200 * time.Microsecond
	// fallbackPeriod is how long a renewer uses transactions after a packet has failed.
	fallbackPeriod = time.Second
)

var (
	// errExpired means that a timer could not be restarted because it was no longer running.
	errExpired = errors.New("timer has expired")
	// errUndelivered means that a renewal packet did not reach the rules.
	errUndelivered = errors.New("renewal packet was not delivered")
)

// A timerUpdate sets one timer to a timeout from timeoutSteps. A timeout of 0 stops the timer.
type timerUpdate struct {
	set     *timerSet
	id      timerID
	timeout time.Duration
}

// payload returns the update's renewal packet.
func (u timerUpdate) payload() []byte {
	return u.set.payload(uint16(slices.Index(timeoutSteps, u.timeout) + 1))
}

// sessionMark returns the mark of a session's renewal packets for a timer. The two marks differ in every bit, so a rule
// that sets or clears some bits cannot turn one into the other.
func sessionMark(session uint32, id timerID) uint32 {
	if id == 1 {
		return ^session
	}
	return session
}

// queueStart queues the element of a timer that is not in its set.
//
// The element is declared with the longest timeout and a shorter expiration. A renewal packet changes only the
// expiration, and the kernel refuses to load a saved element whose expiration exceeds its timeout.
func (u timerUpdate) queueStart(tx *transaction) {
	tx.add(u.set.timers, element{key: nativeUint32(uint32(u.id)), timeout: maxTimeout, expiration: u.timeout})
}

// A renewer operates the timers of one or more timerSets.
//
// It restarts and stops timers by sending packets to lo, which takes no lock and leaves the ruleset's generation alone.
// Starting a timer always takes a transaction. So does any update while packets do not work, for example because lo is
// down.
//
// When a method returns nil, its updates have taken effect and none of the renewer's packets can take effect later.
// Packets are confirmed one at a time by a counter. If one is not, the session ends: the next transaction installs a
// new session, and the rules ignore the lost packet if it still arrives.
//
// A renewer is not safe for concurrent use.
type renewer struct {
	sets []*timerSet
	log  *slog.Logger

	session       uint32 // 0: the next update needs a transaction
	fallbackUntil time.Time
	degraded      bool // the last attempt to use packets failed, and that was logged

	socket    int // valid if hasSocket
	hasSocket bool
	reader    reader
	writer    writer
}

// start starts timers that are not running. With reset, the same transaction first stops all timers.
func (r *renewer) start(reset bool, updates []timerUpdate) error {
	return r.commit(func(tx *transaction) {
		if reset {
			r.queueStop(tx)
		}
		for _, u := range updates {
			u.queueStart(tx)
		}
	})
}

// restart gives running timers new timeouts. It returns errExpired if one of them is not running. After an error, some
// of the updates may have taken effect.
func (r *renewer) restart(updates []timerUpdate) error {
	if r.sendPackets(updates) {
		return nil
	}
	// The transaction would detect an expired timer too, but the kernel takes an RCU grace period to reject one. That
	// is tens of milliseconds, or seconds on an overloaded host.
	for _, u := range updates {
		if err := r.checkRunning(u); err != nil {
			return err
		}
	}
	err := r.commit(func(tx *transaction) {
		for _, u := range updates {
			tx.remove(u.set.timers, element{key: nativeUint32(uint32(u.id))})
			u.queueStart(tx)
		}
	})
	if errors.Is(err, unix.ENOENT) {
		return errExpired
	}
	return err
}

// stop stops all timers.
func (r *renewer) stop() error {
	var updates []timerUpdate
	for _, set := range r.sets {
		updates = append(updates, timerUpdate{set: set, id: 0}, timerUpdate{set: set, id: 1})
	}
	if r.sendPackets(updates) {
		return nil
	}
	return r.commit(r.queueStop)
}

func (r *renewer) queueStop(tx *transaction) {
	for _, set := range r.sets {
		tx.flush(set.timers)
	}
}

// newSession invalidates all packets that were sent before, including those of another process.
func (r *renewer) newSession() error {
	return r.commit(func(*transaction) {})
}

// commit runs a transaction that also installs a new session.
func (r *renewer) commit(build func(*transaction)) error {
	var session uint32
	for session == 0 || session == r.session {
		session = rand.Uint32() &^ timerMask
	}
	r.session = 0
	err := r.writer.commit(func(tx *transaction) {
		build(tx)
		for _, set := range r.sets {
			tx.flush(set.session)
			tx.add(set.session,
				element{key: nativeUint32(sessionMark(session, 0))},
				element{key: nativeUint32(sessionMark(session, 1))})
		}
	})
	if err != nil {
		return err
	}
	r.session = session
	return nil
}

// sendPackets applies updates by renewal packets, and reports whether all of them were confirmed.
func (r *renewer) sendPackets(updates []timerUpdate) bool {
	if r.session == 0 || time.Now().Before(r.fallbackUntil) {
		return false
	}
	for _, u := range updates {
		err := r.sendPacket(u)
		switch {
		case err == nil:
			continue
		case errors.Is(err, errExpired):
			// The packet is harmless even if it is still on its way: it cannot restart an expired timer, and starting
			// that timer again installs a new session.
		case errors.Is(err, errUndelivered):
			r.session = 0
			r.fallBack(err)
		default: // the table is probably gone, which the caller reports
			r.session = 0
		}
		return false
	}
	if r.degraded {
		r.degraded = false
		r.log.Info("renewing the fence with loopback packets again")
	}
	return true
}

func (r *renewer) fallBack(reason error) {
	r.fallbackUntil = time.Now().Add(fallbackPeriod)
	if !r.degraded {
		r.degraded = true
		r.log.Warn("cannot renew the fence with loopback packets; using nftables transactions, which a "+
			"firewall reload can delay",
			"error", reason)
	}
}

// sendPacket sends one renewal packet and waits until the rules have executed it.
func (r *renewer) sendPacket(u timerUpdate) error {
	before, err := r.renewals(u.set)
	if err != nil {
		return err
	}
	if err := r.transmit(u); err != nil {
		return fmt.Errorf("%w: %w", errUndelivered, err)
	}
	deadline := time.Now().Add(confirmTimeout)
	for {
		timedOut := time.Now().After(deadline) // before the counter is read, in case this process is what was slow
		after, err := r.renewals(u.set)
		if err != nil {
			return err
		}
		if after == before+1 {
			return nil
		}
		if u.timeout != 0 {
			if err := r.checkRunning(u); err != nil {
				return err
			}
		}
		if timedOut {
			return fmt.Errorf("%w within %v", errUndelivered, confirmTimeout)
		}
		time.Sleep(confirmPoll)
	}
}

// transmit hands the renewal packet for an update to lo.
func (r *renewer) transmit(u timerUpdate) error {
	if !r.hasSocket {
		socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return fmt.Errorf("open a packet socket: %w", err)
		}
		r.socket = socket
		r.hasSocket = true
	}
	if err := unix.SetsockoptInt(r.socket, unix.SOL_SOCKET, unix.SO_MARK, int(sessionMark(r.session, u.id))); err != nil {
		return fmt.Errorf("set the packet mark: %w", err)
	}
	to := &unix.SockaddrLinklayer{Ifindex: loopbackIndex, Protocol: networkOrder(u.set.etherType)}
	to.Halen = uint8(copy(to.Addr[:], ethernet.Broadcast))
	if err := unix.Sendto(r.socket, u.payload(), 0, to); err != nil {
		return fmt.Errorf("send to lo: %w", err)
	}
	return nil
}

func (r *renewer) renewals(set *timerSet) (n uint64, err error) {
	err = r.reader.read(func(c *nftables.Conn) error {
		n, err = set.renewals(c)
		return err
	})
	return n, err
}

// remaining returns the time left on each running timer of a set.
func (r *renewer) remaining(set *timerSet) (left map[timerID]time.Duration, err error) {
	err = r.reader.read(func(c *nftables.Conn) error {
		left, err = set.remaining(c)
		return err
	})
	return left, err
}

// checkRunning returns errExpired unless the timer of an update is running.
func (r *renewer) checkRunning(u timerUpdate) error {
	left, err := r.remaining(u.set)
	if err != nil {
		return err
	}
	if _, running := left[u.id]; !running {
		return errExpired
	}
	return nil
}

// close closes the sockets. The renewer opens them again if it is used afterwards.
func (r *renewer) close() {
	r.reader.close()
	r.writer.close()
	if r.hasSocket {
		_ = unix.Close(r.socket) // nothing is buffered
		r.hasSocket = false
	}
}
