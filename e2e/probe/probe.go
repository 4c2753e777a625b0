package probe

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Probe is a running prober.
type Probe struct {
	options Options
	rec     *recorder

	stop chan struct{}
	done chan struct{}
	once sync.Once
	err  error // valid once done is closed

	mu    sync.Mutex
	marks []Mark
}

// Start starts a probe and returns once the first requests have been sent. The caller must call Stop.
func Start(options Options) (*Probe, error) {
	if err := options.complete(); err != nil {
		return nil, fmt.Errorf("start probe: %w", err)
	}
	p := &Probe{options: options, rec: newRecorder(options), stop: make(chan struct{}), done: make(chan struct{})}
	ready := make(chan struct{})
	go func() {
		defer close(p.done)
		p.err = p.run(ready)
	}()
	select {
	case <-ready:
		return p, nil
	case <-p.done:
		return nil, fmt.Errorf("start probe: %w", p.err)
	}
}

func (p *Probe) run(ready chan<- struct{}) error {
	if p.options.Separate {
		return runSeparate(p.options, p.rec, ready, p.stop)
	}
	return p.options.Do(func() error { return newLoop(p.options, p.rec).run(ready, p.stop) })
}

// Stop stops the probe and returns the final report. After a split brain, it also saves the evidence; see
// [Options.EvidenceDir]. Stop is idempotent.
func (p *Probe) Stop() (Report, error) {
	p.once.Do(func() { close(p.stop) })
	<-p.done
	recording := p.Recording()
	report := Analyze(recording)
	if p.options.EvidenceDir == "" || len(report.SplitBrains()) == 0 {
		return report, p.err
	}
	return report, errors.Join(p.err, saveEvidence(p.options, recording.Capture, &report))
}

// Done returns a channel that is closed when the probe has stopped sending, before Stop analyses the recording.
func (p *Probe) Done() <-chan struct{} { return p.done }

// Report analyses the recording so far. The latest requests may appear lost because their replies are in flight.
func (p *Probe) Report() Report { return Analyze(p.Recording()) }

// Recording returns a copy of the recording so far.
func (p *Probe) Recording() Recording {
	rec, blocks := p.rec.parts()
	rec.Events = slices.Concat(blocks...)
	p.mu.Lock()
	defer p.mu.Unlock()
	rec.Marks = append([]Mark(nil), p.marks...)
	return rec
}

// Mark adds an annotation to the timeline at the current time.
func (p *Probe) Mark(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.marks = append(p.marks, Mark{At: time.Now(), Text: fmt.Sprintf(format, args...)})
}

// Await waits until a host from [Options.Hosts] replies to a request for addr that was sent after the call. If host is
// empty, any host will do.
func (p *Probe) Await(ctx context.Context, addr netip.Addr, host string) error {
	i := slices.Index(p.options.Addrs, addr)
	if i < 0 {
		return fmt.Errorf("await reply from %s for %s: the address is not watched", who(host), addr)
	}
	since := time.Now().UnixNano()
	look := time.NewTicker(time.Millisecond)
	defer look.Stop()
	for {
		if p.rec.answeredSince(i, host, since) {
			return nil
		}
		select {
		case <-look.C:
		case <-p.done:
			return fmt.Errorf("await reply from %s for %s: the probe has stopped", who(host), addr)
		case <-ctx.Done():
			return fmt.Errorf("await reply from %s for %s: %w", who(host), addr, ctx.Err())
		}
	}
}

func who(host string) string {
	if host == "" {
		return "anybody"
	}
	return host
}
