package probe

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

// realtimePriority is higher than that of the daemons, so that a busy daemon cannot delay the probe and fake an outage.
const realtimePriority = 15

// maxConfirmations limits the extra census rounds for one address within [Options.Window]. During a split brain, every
// round looks like another change of holder, and would otherwise trigger the next one without end.
const maxConfirmations = 6

// loop is the prober. It is a single thread that sends the requests that are due, reads the replies, and sleeps.
type loop struct {
	options Options
	rec     *recorder
	ring    *ring
	targets []*target
	byAddr  map[netip.Addr]int
	known   int // number of hosts in the census
	macs    [][6]byte
	capture *capture // nil without Options.EvidenceDir

	session uint32
	seq     uint32
	round   uint32 // number of the current census round
	main    pace
	census  pace
	// These counters have not been added to the recording yet.
	sent, received, refused int
	accounted               int64
}

// target is the loop's state for one watched address.
type target struct {
	*frames
	index uint16
	// believed is the MAC address to which echo requests go, once it has been learned.
	believed [6]byte
	learned  bool
	echoes   uint32 // the number of requests in the Echo stream
	// answered is when the latest echo reply arrived, or when the MAC address was learned.
	answered int64
	// lastHost is the identifiable host that replied most recently.
	lastHost uint16
	lastAt   int64
	// confirmations counts the extra census rounds since confirmingSince.
	confirmations   int
	confirmingSince int64
	// resolveAt is when the latest resolve request was sent from each spare address.
	resolveAt [spares]int64
	round     [2]int // next spare address for broadcast requests and for the census
	spareOf   map[netip.Addr]int
}

func newLoop(o Options, rec *recorder) *loop {
	l := &loop{options: o, rec: rec, byAddr: map[netip.Addr]int{}, known: len(o.Hosts), session: rand.Uint32()}
	if o.EvidenceDir != "" {
		l.capture = newCapture()
	}
	for _, h := range o.Hosts {
		l.macs = append(l.macs, [6]byte(h.MAC))
	}
	return l
}

// prepare builds the frames, once the interface's MAC address is known.
func (l *loop) prepare(ifi *net.Interface) {
	for i, addr := range l.options.Addrs {
		source := l.options.Source4
		if addr.Is6() {
			source = l.options.Source6
		}
		t := &target{frames: newFrames(addr, source, ifi.HardwareAddr), index: uint16(i), spareOf: map[netip.Addr]int{}}
		for n, next := 0, source.Next(); n < spares; n, next = n+1, next.Next() {
			t.spareOf[next] = n
		}
		l.targets = append(l.targets, t)
		l.byAddr[addr] = i
	}
}

// run probes until stop is closed, and closes ready after it has sent the first requests. It takes over the calling
// thread.
func (l *loop) run(ready chan<- struct{}, stop <-chan struct{}) error {
	ifi, err := net.InterfaceByName(l.options.Interface)
	if err != nil {
		return fmt.Errorf("find interface %s: %w", l.options.Interface, err)
	}
	if l.ring, err = openRing(ifi); err != nil {
		return err
	}
	defer l.ring.close()
	l.ring.alone = l.options.Separate
	l.prepare(ifi)
	cpu := sharpen()
	l.rec.update(func(r *Recording) { r.Start, r.Prober.Realtime = time.Now(), cpu.realtime })

	now := time.Now().UnixNano()
	l.main = newPace(now, l.options.Interval, len(l.targets))
	l.census = newPace(now, l.options.CensusInterval, len(l.targets))
	tick := l.tick()
	next := now
	for first := true; ; {
		if now >= next {
			l.rec.beginRound(time.Unix(0, now), tick)
			l.receive() // Apply pending announcements first, as a client's kernel would have done by now.
			l.send(now)
			// Keep the schedule, but skip the ticks that were missed.
			next += (now-next)/int64(tick)*int64(tick) + int64(tick)
			if first || now-l.accounted > int64(100*time.Millisecond) {
				l.accounted = now
				l.account(cpu)
			}
			if first {
				first = false
				close(ready)
			}
			select {
			case <-stop:
				l.finish(cpu)
				return nil
			default:
			}
		}
		l.receive()
		now = time.Now().UnixNano()
		if wait := next - now; wait > 0 {
			l.ring.wait(time.Duration(wait))
			now = time.Now().UnixNano()
		}
	}
}

// tick returns how often the loop wakes up: whenever a request is due, but at most once per millisecond unless the
// interval itself is shorter.
func (l *loop) tick() time.Duration {
	spacing := l.main.spacing
	if l.census.spacing > 0 {
		spacing = min(spacing, l.census.spacing)
	}
	return min(l.options.Interval, max(time.Duration(spacing), time.Millisecond))
}

// finish ends the recording and waits briefly for replies that are still in flight.
func (l *loop) finish(cpu *cpuClock) {
	l.rec.end()
	for end := time.Now().Add(20 * time.Millisecond); ; {
		l.receive()
		left := time.Until(end)
		if left <= 0 {
			break
		}
		l.ring.wait(left)
	}
	l.account(cpu)
	if l.capture != nil {
		l.rec.update(func(r *Recording) { r.Capture = l.capture.chunks })
	}
}

func (l *loop) account(cpu *cpuClock) {
	used, dropped := cpu.used(), l.ring.dropped()
	l.rec.update(func(r *Recording) {
		r.Prober.CPU = used
		r.Prober.Sent += l.sent
		r.Prober.Received += l.received
		r.Prober.Refused += l.refused
		r.Prober.Dropped += dropped
	})
	l.sent, l.received, l.refused = 0, 0, 0
}

// pace spreads the requests for n addresses evenly over an interval.
type pace struct {
	start, spacing int64
	n              int
	done           int64
}

// newPace returns a pace for n addresses. With an interval of zero, no address is ever due.
func newPace(start int64, interval time.Duration, n int) pace {
	return pace{start: start, spacing: int64(interval) / int64(n), n: n}
}

// due calls fn for each address whose turn has come by now, each at most once.
func (p *pace) due(now int64, fn func(i int)) {
	if p.spacing == 0 {
		return
	}
	total := (now-p.start)/p.spacing + 1
	p.done = max(p.done, total-int64(p.n))
	for ; p.done < total; p.done++ {
		fn(int(p.done % int64(p.n)))
	}
}

// cpuClock measures the CPU time of the calling thread.
type cpuClock struct {
	start    time.Duration
	realtime bool
}

// sharpen requests real-time scheduling, or at least precise timers, for the calling thread, and starts to measure its
// CPU time.
func sharpen() *cpuClock {
	err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: realtimePriority}, 0)
	// Reduce the timer slack from its default of 50 µs to 1 ns. A failure would only cost precision.
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
	c := &cpuClock{realtime: err == nil}
	c.start = c.used()
	return c
}

func (c *cpuClock) used() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_THREAD, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano()+u.Stime.Nano()) - c.start
}
