package e2e

import (
	"context"
	"errors"
	"os"
	"strconv"
	"testing"
	"time"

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
	w.held("web", n, web4, web6)

	at := time.Now()
	w.step("no call of %s sends anything, to the kernel or to others", n)
	failing := s.failing(n, "sendto")
	w.taken("web", n, web4, web6)
	w.shorter(web4, at, failoverLimit)
	w.shorter(web6, at, failoverLimit)
	if !s.hasAddress(n, web4) || !s.hasAddress(n, web6) {
		s.Errorf("%s could take its addresses away, so nothing was shown:\n%s", n, s.ip(n, "-o", "addr"))
	}
	w.dwell(quietFor) // in which two would be seen to answer

	w.step("calls succeed again")
	s.Must(failing.Kill()) // the daemon goes on, traced no more
	s.Await(n.Name+" has let go", func(context.Context) error {
		if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
			return errors.New(s.ip(n, "-o", "addr"))
		}
		return nil
	})
	s.move("web", n)
	w.held("web", n, web4, web6)
}

// failing makes a system call of a daemon fail, as with a lack of buffers, until the returned process is ended.
func (s *scenario) failing(n *harness.Node, call string) *lab.Process {
	s.Helper()
	pid := n.Process().Pid
	tracer, err := n.Host.Start(lab.Spec{Name: "strace", Path: "strace", Args: []string{
		"-f", "-qq", "-e", "trace=" + call, "-e", "inject=" + call + ":error=ENOBUFS", "-o", os.DevNull, "-p", strconv.Itoa(pid),
	}})
	s.Must(err)
	return tracer
}
