package fence

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/e2e/poll"

	"github.com/google/go-cmp/cmp"
)

const childEnv = "VIPD_FENCE_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(spinEnv) != "" {
		spin()
	}
	if os.Getenv(childEnv) != "" {
		if err := runChild(); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// runChild holds the addresses. After the first line of input it renews a short lease, as a daemon does, and prints
// "shut" when the fence has shut.
func runChild() error {
	const lease, renew = 500 * time.Millisecond, 20 * time.Millisecond
	f, err := Create(Options{})
	if err != nil {
		return err
	}
	if err := errors.Join(f.Open(after(waitTimeout)), f.Pass(vips)); err != nil {
		return err
	}
	fmt.Println("open")
	fmt.Scanln()
	err = f.Extend(after(lease))
	fmt.Println("renews")
	for tick := time.NewTicker(renew); !errors.Is(err, ErrShut); err = f.Extend(after(lease)) {
		if err != nil && !errors.Is(err, ErrStalled) {
			return err
		}
		<-tick.C
	}
	fmt.Println("shut")
	io.Copy(io.Discard, os.Stdin)
	return nil
}

// startChild starts the child on the lab's host. It returns the process, its input and the lines that it prints.
func startChild(tb testing.TB, l *lab) (*os.Process, io.Writer, *bufio.Scanner) {
	tb.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"=1")
	stdin, err := cmd.StdinPipe()
	check(tb, err)
	stdout, err := cmd.StdoutPipe()
	check(tb, err)
	in(tb, l.host, cmd.Start)
	tb.Cleanup(func() {
		stdin.Close()
		cmd.Process.Kill()
		cmd.Wait()
	})
	lines := bufio.NewScanner(stdout)
	wantLine(tb, lines, "open")
	return cmd.Process, stdin, lines
}

func wantLine(tb testing.TB, lines *bufio.Scanner, want string) {
	tb.Helper()
	if !lines.Scan() || lines.Text() != want {
		tb.Fatalf("the child printed %q, want %q (%v)", lines.Text(), want, lines.Err())
	}
}

func TestStoppedProcess(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	child, input, lines := startChild(t, l)
	wantReplies(t, p, "running", all(vips...), vips...)
	fmt.Fprintln(input)
	wantLine(t, lines, "renews")
	check(t, child.Signal(syscall.SIGSTOP))
	poll.Until(t, "fence of a stopped process shuts", func() bool { return len(p.replies(vips...)) == 0 })
	check(t, child.Signal(syscall.SIGCONT))
	wantLine(t, lines, "shut")
	wantReplies(t, p, "continued", nil, vips...)
}

func TestKilledProcess(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	child, _, _ := startChild(t, l)
	check(t, child.Kill())
	f := l.create(t, Options{})
	wantReplies(t, p, "taken over", nil, vips...)
	got := f.Guarded()
	if diff := cmp.Diff(fmt.Sprint(vips), fmt.Sprint(got)); diff != "" {
		t.Errorf("addresses that the killed process guarded (-want +got):\n%s", diff)
	}
	check(t, f.Open(after(waitTimeout)))
	wantReplies(t, p, "opened", nil, vips...)
	f.Detach()
	wantReplies(t, p, "detached", nil, vips...)

	f = l.create(t, Options{})
	check(t, f.Close())
	wantReplies(t, p, "closed", all(vips...), vips...)
	check(t, Remove())
	if got := nft(t, l.host, "list ruleset"); strings.Contains(got, "vipd") {
		t.Errorf("Remove left:\n%s", got)
	}
}
