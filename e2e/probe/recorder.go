package probe

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// blockSize is the number of events that are allocated at once, about half a megabyte.
const blockSize = 20000

// stallAfter is how late a round of requests must be to be recorded as a stall.
const stallAfter = 4 * time.Millisecond

// recorder accumulates a recording and allows concurrent readers.
type recorder struct {
	mu     sync.Mutex
	rec    Recording
	blocks [][]Event
	ended  bool // rec.End is valid

	// The latest round of requests began at roundBegan, and the next one is due a tick later.
	roundBegan time.Time
	tick       time.Duration

	// latest holds the send time of the latest request that got a reply, indexed by address and known host. The last
	// column stands for any host. The values are atomic so that polling readers never block the prober.
	latest [][]atomic.Int64
	names  []string
}

func newRecorder(o Options) *recorder {
	r := &recorder{rec: Recording{
		Start: time.Now(), Addrs: o.Addrs, Hosts: slices.Clone(o.Hosts), Sent: make([][streams]int, len(o.Addrs)),
		Timeout: o.Timeout, Window: o.Window, Threshold: o.Threshold, Known: len(o.Hosts),
		Prober: Prober{Interval: o.Interval, CensusInterval: o.CensusInterval},
	}}
	r.latest = make([][]atomic.Int64, len(o.Addrs))
	for i := range r.latest {
		r.latest[i] = make([]atomic.Int64, len(o.Hosts)+1)
	}
	for _, h := range o.Hosts {
		r.names = append(r.names, h.Name)
	}
	return r
}

func (r *recorder) add(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := len(r.blocks) - 1
	if last < 0 || len(r.blocks[last]) == blockSize {
		r.blocks = append(r.blocks, make([]Event, 0, blockSize))
		last++
	}
	r.blocks[last] = append(r.blocks[last], e)
	r.note(e)
}

// note records a reply for callers of Await.
func (r *recorder) note(e Event) {
	if e.Announcement {
		return
	}
	latest := r.latest[e.Addr]
	latest[len(r.names)].Store(e.Sent)
	if int(e.Host) < len(r.names) {
		latest[e.Host].Store(e.Sent)
	}
}

// merge adds an update from the prober process.
func (r *recorder) merge(u update) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(u.Events) > 0 {
		r.blocks = append(r.blocks, u.Events)
		r.rec.End, r.ended = time.Unix(0, u.Events[len(u.Events)-1].Received), true
	}
	if u.Rest != nil {
		r.rec, r.ended = *u.Rest, true
	}
	for _, e := range u.Events {
		r.note(e)
	}
}

// since returns a copy of the events from index n on, the total number of events, and the rest of the recording. All three
// are from the same instant, because a recording that ends later than its events would show an outage.
func (r *recorder) since(n int) (events []Event, total int, rest Recording) {
	rest, blocks := r.parts()
	for _, b := range blocks {
		if from := max(n-total, 0); from < len(b) {
			events = append(events, b[from:]...)
		}
		total += len(b)
	}
	return events, total, rest
}

// host returns the index of the host with a MAC address. An unknown host is added, named after the address.
func (r *recorder) host(mac [6]byte) uint16 {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.rec.Hosts {
		if [6]byte(r.rec.Hosts[i].MAC) == mac {
			return uint16(i)
		}
	}
	hw := net.HardwareAddr(slices.Clone(mac[:]))
	r.rec.Hosts = append(r.rec.Hosts, Station{Name: hw.String(), MAC: hw})
	return uint16(len(r.rec.Hosts) - 1)
}

// virtual reports whether the host is a VRRP virtual router; see [Station].
func (r *recorder) virtual(host uint16) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rec.Hosts[host].virtual()
}

// update changes the recording's counters.
func (r *recorder) update(fn func(*Recording)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn(&r.rec)
}

// beginRound records that a round of requests begins now, and that the next one is due a tick later.
func (r *recorder) beginRound(now time.Time, tick time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addGap(&r.rec.Prober, now)
	r.roundBegan = now
	r.tick = tick
}

// addGap records in p that no round of requests has begun between the latest one and now. The caller must hold r.mu.
func (r *recorder) addGap(p *Prober, now time.Time) {
	if r.roundBegan.IsZero() {
		return
	}
	gap := now.Sub(r.roundBegan)
	p.Gap = max(p.Gap, gap)
	if gap > r.tick+stallAfter {
		p.Stalls = append(p.Stalls, Stall{Start: r.roundBegan, Duration: gap})
	}
}

// end sets the end time of the recording.
func (r *recorder) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rec.End, r.ended = time.Now(), true
	r.addGap(&r.rec.Prober, r.rec.End)
}

// parts returns a copy of the recording without its events, and the events in immutable blocks. It copies only slice
// headers while it holds the lock, so that it barely delays the prober.
func (r *recorder) parts() (Recording, [][]Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec := r.rec
	rec.Hosts = slices.Clone(rec.Hosts)
	rec.Sent = slices.Clone(rec.Sent)
	rec.Prober.Stalls = slices.Clone(rec.Prober.Stalls)
	if !r.ended {
		rec.End = time.Now()
		// A stall that is still going on would otherwise look like an outage.
		r.addGap(&rec.Prober, rec.End)
	}
	return rec, slices.Clone(r.blocks)
}

// answeredSince reports whether a known host has replied to a request for address index addr that was sent at or after
// since. If host is empty, any host will do.
func (r *recorder) answeredSince(addr int, host string, since int64) bool {
	latest := r.latest[addr]
	if host == "" {
		return latest[len(r.names)].Load() >= since
	}
	i := slices.Index(r.names, host)
	return i >= 0 && latest[i].Load() >= since
}
