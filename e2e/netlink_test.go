package e2e

import (
	"context"
	"errors"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// All netlink and send calls of the holder's daemon fail. The daemon cannot remove its addresses, but its fence closes,
// and only the successor serves them. When the calls work again, the daemon removes the addresses and recovers.
func TestNetlinkFails(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.follower()
	s.move("web", n)
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)

	at := time.Now()
	s.Must(n.SignalChildren(unix.SIGSTOP)) // The helper process would remove the addresses.
	w.step("all sendto calls of %s fail", n)
	tracer := s.failSyscall(n, "sendto")
	w.awaitTakeover("web", n, web4, web6)
	w.checkDowntime(web4, at, failoverLimit)
	w.checkDowntime(web6, at, failoverLimit)
	if !s.hasAddress(n, web4) || !s.hasAddress(n, web6) {
		s.Errorf("%s removed its addresses, so the test does not exercise the fence:\n%s", n, s.ip(n, "-o", "addr"))
	}
	w.observe(downAfter) // Give the probe time to detect split brain.

	w.step("calls succeed again")
	s.Must(n.SignalChildren(unix.SIGCONT))
	s.Must(tracer.Kill()) // Killing strace leaves the daemon running.
	s.Await(n.Name+" has removed its addresses", func(context.Context) error {
		if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
			return errors.New(s.ip(n, "-o", "addr"))
		}
		return nil
	})
	s.move("web", n)
	w.awaitHeld("web", n, web4, web6)
}

// failSyscall makes a daemon's system call fail with ENOBUFS until the returned process is killed.
func (s *scenario) failSyscall(n *harness.Node, call string) *lab.Process {
	s.Helper()
	pid := n.Process().Pid
	tracer, err := n.Host.Start(lab.Spec{Name: "strace", Path: "strace", Args: []string{
		"-f", "-qq", "-e", "trace=" + call, "-e", "inject=" + call + ":error=ENOBUFS", "-o", os.DevNull,
		"-p", strconv.Itoa(pid),
	}})
	s.Must(err)
	return tracer
}
