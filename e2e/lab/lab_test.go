package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"vipd/e2e/poll"
)

// TestMain also lets the test binary act as the helper process of some tests.
func TestMain(m *testing.M) {
	switch os.Getenv("LAB_TEST_ROLE") {
	case "abandon":
		abandonLab()
	case "beside":
		useBesideIPNetns()
	case "sleep":
		fmt.Println("sleeping in", os.Getpid())
		_ = syscall.Pause()
	}
	os.Exit(m.Run())
}

// abandonLab creates a lab with one process, prints the namespace prefix and the process ID, and waits to be killed.
func abandonLab() {
	l, err := Create(context.Background(), Options{Hosts: 1})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	p, err := l.Hosts[0].Start(sleeper())
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println(namespaceName(l.ID, ""), p.Pid, l.Dir)
	select {}
}

// useBesideIPNetns creates a lab, runs the machine's first `ip netns add`, and closes the lab. It must run in its own
// mount namespace.
func useBesideIPNetns() {
	err := syscall.Mount("run", "/run", "tmpfs", 0, "")
	if err == nil {
		var l *Lab
		if l, err = Create(context.Background(), Options{Hosts: 1}); err == nil {
			err = errors.Join(exec.Command("ip", "netns", "add", "other").Run(), l.Close())
		}
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	os.Exit(0)
}

func sleeper() Spec {
	return Spec{Name: "sleeper", Path: "/proc/self/exe", Env: []string{"LAB_TEST_ROLE=sleep"}}
}

// reaches reports whether a single ping succeeds. The timeout is short, so that tests for unreachability are quick.
func reaches(t *testing.T, from, to *Host) bool {
	t.Helper()
	return pings(t, from, to.IPv4.Addr().String())
}

func pings(t *testing.T, from *Host, addr string) bool {
	t.Helper()
	out, err := from.Command(t.Context(), "ping", "-n", "-c1", "-W0.3", addr).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("ping: %v: %s", err, out)
	}
	return err == nil
}

func TestCreate(t *testing.T) {
	l := New(t, Options{Hosts: 3})
	var pairs int
	for _, from := range append(slices.Clone(l.Hosts), l.Client) {
		for _, to := range append(slices.Clone(l.Hosts), l.Client) {
			if from == to {
				continue
			}
			pairs++
			poll.Until(t, fmt.Sprintf("%s reaches %s", from, to), func() bool {
				return reaches(t, from, to) && pings(t, from, to.IPv6.Addr().String())
			})
		}
	}
	if pairs != 12 {
		t.Fatalf("checked %d pairs, want 12", pairs)
	}
}

func TestSecondNetwork(t *testing.T) {
	l := New(t, Options{Hosts: 2, SecondNetwork: true})
	a, b := l.Hosts[0], l.Hosts[1]
	if err := a.Cut(); err != nil {
		t.Fatal(err)
	}
	if reaches(t, a, b) {
		t.Error("eth0 works although it is cut")
	}
	poll.Until(t, "eth1 works after a cut of eth0", func() bool { return pings(t, a, b.Second.IPv4.Addr().String()) })
	if err := l.Partition([]*Host{a}, []*Host{b}); err != nil {
		t.Fatal(err)
	}
	if pings(t, a, b.Second.IPv4.Addr().String()) {
		t.Error("the partition does not affect eth1")
	}
}

func TestAddHost(t *testing.T) {
	l := New(t, Options{Hosts: 1})
	h, err := l.AddHost("late")
	if err != nil {
		t.Fatal(err)
	}
	if l.Host("late") != h {
		t.Error("Host does not return the added host")
	}
	poll.Until(t, "the added host is part of the network", func() bool {
		return reaches(t, h, l.Hosts[0]) && reaches(t, l.Client, h)
	})
}

func TestLabsAreIsolated(t *testing.T) {
	a := New(t, Options{Hosts: 1})
	b := New(t, Options{Hosts: 2})
	if reaches(t, a.Client, b.Hosts[1]) {
		t.Error("a host of one lab reaches the other lab")
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the other lab still works", func() bool { return reaches(t, b.Hosts[0], b.Hosts[1]) })
}

func TestCloseRemovesEverything(t *testing.T) {
	l := New(t, Options{Hosts: 2})
	p, err := l.Hosts[0].Start(sleeper())
	if err != nil {
		t.Fatal(err)
	}
	if got := len(namespaces(t, namespaceName(l.ID, ""))); got != 4 {
		t.Fatalf("%d namespaces visible, want 4", got)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if left := namespaces(t, namespaceName(l.ID, "")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if _, err := os.Stat(l.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("directory left behind: %v", err)
	}
	if running(p.Pid) {
		t.Error("process left behind")
	}
	if _, err := l.Hosts[0].Start(sleeper()); err == nil {
		t.Error("Start succeeded in a closed lab")
	}
}

func TestCreateFailureLeavesNothing(t *testing.T) {
	Require(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	before := namespaces(t, namePrefix+strconv.Itoa(os.Getpid()))
	if _, err := Create(ctx, Options{Hosts: 2}); !errors.Is(err, context.Canceled) {
		t.Fatalf("Create = %v, want context.Canceled", err)
	}
	if left := namespaces(t, namePrefix+strconv.Itoa(os.Getpid())); len(left) > len(before) {
		t.Errorf("left behind: %v", left)
	}
}

// A killed program leaves namespaces behind, but no processes. The next lab removes the namespaces.
func TestSweepAfterKill(t *testing.T) {
	Require(t)
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "LAB_TEST_ROLE=abandon")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var prefix, dir string
	var pid int
	if _, err := fmt.Fscan(out, &prefix, &pid, &dir); err != nil {
		t.Fatalf("read the child's output: %v", err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	cmd.Process.Kill()
	cmd.Wait()
	poll.Until(t, "the abandoned lab's process ends", func() bool { return !running(pid) })

	New(t, Options{Hosts: 1})
	if left := namespaces(t, prefix); len(left) > 0 {
		t.Errorf("stale namespaces were not removed: %v", left)
	}
}

// The first `ip netns add` on a machine turns /run/netns into a mount point, which hides earlier mounts below it.
func TestCloseAfterIPNetnsAdd(t *testing.T) {
	Require(t)
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "LAB_TEST_ROLE=beside")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestOwnerOf(t *testing.T) {
	for name, want := range map[string]int{
		"vipd-42-abc-node1": 42,
		"vipd-42-abc-a-b":   42,
		"vipd-x-abc-node1":  0,
		"vipd-42":           0,
		"other":             0,
		"vipd--1-2-3":       0,
	} {
		pid, ok := ownerOf(name)
		if !ok {
			pid = 0
		}
		if pid != want {
			t.Errorf("ownerOf(%q) = %d, want %d", name, pid, want)
		}
	}
}

func namespaces(t *testing.T, prefix string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(netnsDir, prefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// running treats a zombie as not running, because the process that adopts an orphan may reap it late.
func running(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false
	}
	_, after, _ := strings.Cut(string(b), ") ")
	return !strings.HasPrefix(after, "Z") && !strings.HasPrefix(after, "X")
}

func BenchmarkCreateThreeHosts(b *testing.B) {
	Require(b)
	for b.Loop() {
		l, err := Create(b.Context(), Options{Hosts: 3})
		if err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		if err := l.Close(); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
}
