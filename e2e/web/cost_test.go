package web

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// With 250 groups, a scrape takes a few milliseconds of CPU time, in the daemon and in the listener's process together. A slow or busy
// machine needs longer for any work, so the test allows what it takes to print 20,000 lines, which is 7 ms on the same machine. It never
// allows less: a third of a scrape is waking a process, which is no quicker where printing is.
func TestScrapeCost(t *testing.T) {
	s := scene(t, "")
	groups := make([]state.Group, 250)
	for i := range groups {
		groups[i] = harness.Group(fmt.Sprint("web", i), fmt.Sprintf("10.9.1.%d", i+1))
	}
	_, err := api.Ask(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: groups, Force: true}) // They need a second subnet.
	s.Must(err)
	s.Must(s.AwaitHealthy(s.Wait()))
	n := s.Nodes[0]
	var pid int
	children, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.Process().Pid))
	s.Must(err)
	for _, file := range children {
		text, err := os.ReadFile(file)
		s.Must(err)
		_, _ = fmt.Sscan(string(text), &pid)
	}
	client := visitor(n)
	// All is measured in turns, since the machine's speed changes.
	const visits = 8
	before, daemon, allowed := used(t, pid), time.Hour, time.Duration(0)
	for range visits {
		allowed += printing(t, 20_000) / visits
		response, err := client.Get("http://localhost/metrics")
		s.Must(err)
		size, err := io.Copy(io.Discard, response.Body)
		s.Must(err)
		response.Body.Close()
		if response.StatusCode != http.StatusOK || size < 50_000 {
			t.Fatalf("%s, %d bytes", response.Status, size)
		}
		renewed := time.After(1100 * time.Millisecond) // the listener's process reads the daemon's metrics once a second at most
		daemon = min(daemon, inDaemon(s, n))           // the lowest: other processes on this machine cost it time
		<-renewed
	}
	listener := (used(t, pid) - before) / visits
	allowed = max(allowed, 7*time.Millisecond)
	t.Logf("a scrape took %v in the daemon and %v in the listener's process; allowed are %v", daemon, listener, allowed)
	if daemon+listener > allowed {
		t.Errorf("a scrape took %v", daemon+listener)
	}
}

// inDaemon returns the processor time that a daemon needs for its metrics. It has other work too, so it is asked without a pause.
func inDaemon(s *harness.Scene, n *harness.Node) time.Duration {
	const asked = 30
	before := used(s, n.Process().Pid)
	for range asked {
		_, err := api.Ask(s.Wait(), n.Client, api.MetricsRequest{})
		s.Must(err)
	}
	return (used(s, n.Process().Pid) - before) / asked
}

// printing returns the processor time that this machine needs to print lines like those of a scrape.
func printing(t *testing.T, lines int) time.Duration {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Rusage
	err := unix.Getrusage(unix.RUSAGE_THREAD, &before)
	for i := range lines {
		fmt.Fprintf(io.Discard, "vipd_group{group=%q,node=%q} %g\n", "web", "node", float64(i)/7)
	}
	if err := errors.Join(err, unix.Getrusage(unix.RUSAGE_THREAD, &after)); err != nil {
		t.Fatal(err)
	}
	return time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
}

// used returns how long the threads of a process have run.
func used(t testing.TB, pid int) (sum time.Duration) {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil || len(threads) == 0 {
		t.Fatalf("process %d has no threads: %v", pid, err)
	}
	for _, file := range threads {
		var ns time.Duration
		if text, err := os.ReadFile(file); err == nil {
			_, _ = fmt.Fscan(strings.NewReader(string(text)), &ns)
		}
		sum += ns
	}
	return sum
}
