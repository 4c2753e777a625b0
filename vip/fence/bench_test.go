package fence

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/need"
	"vipd/vip/clock"
)

// spinEnv turns the test binary into a busy loop.
const spinEnv = "VIPD_FENCE_TEST_SPIN"

const probeEvery = 100 * time.Microsecond

// BenchmarkLateness measures how late the fence shuts by itself, while packets from a held address are sent every 100
// µs. Lateness is the time when the last packet passed (read after sending, so never too early) minus the end of the
// lease. A negative value means that the fence shut early, as it should. An iteration is blind if the sender was
// delayed for more than 1 ms around the end, so that it could have missed a late packet. Run it with -benchtime 1000x.
func BenchmarkLateness(b *testing.B) {
	b.Run("idle", benchmarkLateness)
	b.Run("loaded", func(b *testing.B) {
		need.Root(b)
		load(b, 2*runtime.NumCPU())
		benchmarkLateness(b)
	})
}

func benchmarkLateness(b *testing.B) {
	l := newLab(b)
	f := l.create(b, Options{})
	s := newSender(b, l)
	late := make([]time.Duration, 0, b.N)
	blind := 0
	for i := range b.N {
		// Vary the length, so that the ends are spread over the jiffy.
		end := after(40*time.Millisecond + time.Duration(i*997%20000)*time.Microsecond)
		err := f.Open(end)
		if errors.Is(err, ErrStalled) || errors.Is(err, ErrShut) {
			continue // delayed: the fence never opened
		}
		check(b, err)
		check(b, f.Pass([]netip.Addr{vipV4}))
		last, gap := s.run(b)
		if last == 0 {
			check(b, f.Block([]netip.Addr{vipV4}))
			continue // delayed until the fence had shut again
		}
		late = append(late, time.Duration(last-end))
		if gap > 10*probeEvery {
			blind++
		}
		check(b, f.Block([]netip.Addr{vipV4}))
	}
	report(b, late)
	b.ReportMetric(float64(blind), "blind")
	b.ReportMetric(0, "ns/op")
}

// report reports the median, the 99th percentile and the maximum.
func report(b *testing.B, d []time.Duration) {
	if len(d) == 0 {
		return
	}
	slices.Sort(d)
	at := func(q float64) float64 { return float64(d[int(q*float64(len(d)-1))].Microseconds()) }
	b.ReportMetric(at(.5), "µs-late-median")
	b.ReportMetric(at(.99), "µs-late-p99")
	b.ReportMetric(at(1), "µs-late-worst")
}

// A sender sends packets from the first virtual IP. The result of each send shows whether the fence let the packet
// pass.
type sender struct {
	fd int
	to *unix.SockaddrInet4
}

func newSender(b *testing.B, l *lab) *sender {
	s := &sender{to: &unix.SockaddrInet4{Port: 9, Addr: peerV4.As4()}}
	in(b, l.host, func() (err error) {
		if s.fd, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0); err != nil {
			return err
		}
		return unix.Bind(s.fd, &unix.SockaddrInet4{Addr: vipV4.As4()})
	})
	b.Cleanup(func() { unix.Close(s.fd) })
	realtime(b)
	return s
}

// realtime keeps the load from distorting the measurement by giving the probe real-time priority. It also raises
// GOMAXPROCS and disables garbage collection, so that the probe never waits for a thread without that priority.
func realtime(b testing.TB) {
	runtime.LockOSThread()
	procs := runtime.GOMAXPROCS(16)
	percent := debug.SetGCPercent(-1)
	fifo := &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 1}
	if err := unix.SchedSetAttr(0, fifo, 0); err != nil {
		b.Logf("measuring without real-time priority: %v", err)
	}
	b.Cleanup(func() {
		unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL}, 0)
		runtime.UnlockOSThread()
		runtime.GOMAXPROCS(procs)
		debug.SetGCPercent(percent)
	})
}

// run sends until packets are dropped. It returns when the last one passed, and how much later the first was dropped.
// It then continues for 40 ms, to check that the fence stays shut.
func (s *sender) run(b *testing.B) (last int64, gap time.Duration) {
	pause := unix.NsecToTimespec(int64(probeEvery))
	var dropped int64
	for quiet := 0; quiet < int(40*time.Millisecond/probeEvery); quiet++ {
		err := unix.Sendto(s.fd, []byte("x"), 0, s.to)
		now := clock.Now()
		switch {
		case err == nil && dropped != 0:
			b.Fatal("a packet passed after another was dropped")
		case err == nil:
			last = now
			quiet = 0
		case !errors.Is(err, unix.EPERM):
			b.Fatal(err)
		case dropped == 0:
			dropped = now
		}
		unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &pause, nil)
	}
	return last, time.Duration(dropped - last)
}

func spin() {
	for { //nolint:staticcheck // its purpose is to keep a CPU busy
	}
}

// load keeps n processes busy until the benchmark ends.
func load(b *testing.B, n int) {
	for range n {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), spinEnv+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		check(b, cmd.Start())
		b.Cleanup(func() {
			cmd.Process.Kill()
			cmd.Wait()
		})
	}
}

func BenchmarkExtend(b *testing.B) {
	f := newLab(b).create(b, Options{})
	check(b, f.Open(after(waitTimeout)))
	check(b, f.Pass(vips))
	for b.Loop() {
		check(b, f.Extend(after(waitTimeout)))
	}
}

func BenchmarkHold(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f := newLab(b).create(b, Options{})
			addrs := numbered(n)
			for b.Loop() {
				check(b, f.Pass(addrs))
				b.StopTimer()
				check(b, f.Block(addrs))
				check(b, f.Guard(nil, nil))
				b.StartTimer()
			}
		})
	}
}

func BenchmarkVerify(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f := newLab(b).create(b, Options{})
			check(b, f.Pass(numbered(n)))
			for b.Loop() {
				check(b, f.Verify())
			}
		})
	}
}

func numbered(n int) []netip.Addr {
	addrs := make([]netip.Addr, n)
	for i := range addrs {
		addrs[i] = netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})
	}
	return addrs
}
