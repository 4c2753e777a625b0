package probe

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// roleVariable is the environment variable that tells a child process to act as the prober.
const roleVariable = "VIPD_E2E_PROBE"

// The intervals at which the prober process sends events and counters to its parent.
const (
	handEvents   = 20 * time.Millisecond
	handCounters = 100 * time.Millisecond
)

var mainCalled atomic.Bool

// Main runs the prober and exits if this process was started by [Start] for that purpose. Otherwise it returns. A
// program that sets [Options.Separate] must call Main at the beginning of main or TestMain.
func Main() {
	mainCalled.Store(true)
	if os.Getenv(roleVariable) == "" {
		return
	}
	runtime.LockOSThread()
	if err := serve(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// update is a message from the prober process to its parent.
type update struct {
	Err    string
	Ready  bool
	Events []Event
	// Rest is the recording without its events. It is nil in updates that carry only events.
	Rest *Recording
}

// serve reads the options from in, probes until in is closed, and writes updates to out.
func serve(in io.Reader, out io.Writer) error {
	var o Options
	if err := gob.NewDecoder(in).Decode(&o); err != nil {
		return fmt.Errorf("read options: %w", err)
	}
	urgent()
	stop, ready, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		// The parent writes nothing more, so EOF or an error is the signal to stop.
		_, _ = io.Copy(io.Discard, in)
		close(stop)
	}()
	l := newLoop(o, newRecorder(o))
	sent := make(chan error, 1)
	go func() { sent <- l.rec.hand(gob.NewEncoder(out), ready, done) }()
	err := l.run(ready, stop)
	if err != nil {
		return gob.NewEncoder(out).Encode(update{Err: err.Error()})
	}
	close(done)
	return <-sent
}

// urgent gives real-time scheduling to all threads of this process, and thereby to future ones. Otherwise the prober
// could wait for a runtime thread that other processes have preempted. They take turns, because one may spin until another has run.
func urgent() {
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return
	}
	for _, t := range tasks {
		if tid, err := strconv.Atoi(t.Name()); err == nil {
			// Without the privilege, the prober runs at normal priority, and the report says so.
			_ = unix.SchedSetAttr(tid, &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: realtimePriority - 1}, 0)
		}
	}
}

// hand streams the recording to the parent, from the first requests until the probe stops.
func (r *recorder) hand(enc *gob.Encoder, ready, done <-chan struct{}) error {
	<-ready
	var passed int
	tick := time.NewTicker(handEvents)
	defer tick.Stop()
	var sent Recording // the latest update.Rest that the parent has
	for last := false; ; {
		events, total, rest := r.since(passed)
		passed = total
		u := update{Ready: true, Events: events}
		// The counters can wait, but the parent would misread the events without their hosts and stalls.
		explainsEvents := len(rest.Hosts) != len(sent.Hosts) || !slices.Equal(rest.Prober.Stalls, sent.Prober.Stalls)
		countersAreDue := rest.End.Sub(sent.End) >= handCounters
		if last || explainsEvents || countersAreDue {
			sent = rest
			u.Rest = &rest
		}
		if len(u.Events) > 0 || u.Rest != nil {
			if err := enc.Encode(u); err != nil {
				return err
			}
		}
		if last {
			return nil
		}
		select {
		case <-tick.C:
		case <-done:
			last = true
		}
	}
}

// runSeparate starts the prober process, which runs [Main], and collects its updates.
func runSeparate(o Options, rec *recorder, ready chan<- struct{}, stop <-chan struct{}) error {
	if !mainCalled.Load() {
		return errors.New("a separate process needs a call of Main first")
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), roleVariable+"=1")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	enter := o.Do
	o.Do = nil
	if err := enter(cmd.Start); err != nil {
		return fmt.Errorf("start the prober's process: %w", err)
	}
	finished := make(chan struct{})
	go func() {
		select {
		case <-stop:
		case <-finished:
		}
		in.Close()
	}()
	err = gob.NewEncoder(in).Encode(o)
	if err == nil {
		err = take(gob.NewDecoder(out), rec, ready)
	}
	close(finished)
	return errors.Join(err, cmd.Wait())
}

// take merges updates into the recording until the stream ends.
func take(dec *gob.Decoder, rec *recorder, ready chan<- struct{}) error {
	for started := false; ; {
		var u update
		switch err := dec.Decode(&u); {
		case errors.Is(err, io.EOF) && started:
			return nil
		case err != nil:
			return fmt.Errorf("read from the prober process: %w", err)
		case u.Err != "":
			return errors.New(u.Err)
		}
		rec.merge(u)
		if u.Ready && !started {
			started = true
			close(ready)
		}
	}
}
