package e2e

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// checkCondition returns an error unless the presence of a condition with the given code and text is as wanted.
func checkCondition(s api.Status, code condition.Code, text string, want bool) error {
	if harness.HasCondition(s, code, text) != want {
		return fmt.Errorf("the warnings are %q", s.Conditions)
	}
	return nil
}

// A daemon that cannot open any more files keeps its addresses until the fence needs a new socket. If that happens, the
// daemon retries for two seconds, hands its groups over and exits. Whether or not the daemon exits, the cluster recovers.
func TestNoFileDescriptors(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.leader()
	s.move("web", n)
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	at := time.Now()
	w.step("%s, the leader and holder, runs out of file descriptors", n)
	var before unix.Rlimit
	s.Must(unix.Prlimit(n.Process().Pid, unix.RLIMIT_NOFILE, nil, &before))
	s.Must(unix.Prlimit(n.Process().Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil))
	w.observe(2 * time.Second)
	w.awaitServed("", web4, web6)
	const retryTime = 2 * time.Second
	w.checkDowntime(web4, at, retryTime+failoverLimit)
	w.step("another node is killed meanwhile and starts again")
	other := s.Except(n)[0]
	s.Must(other.Kill())
	w.observe(time.Second)
	s.Must(other.Start(s.Wait()))
	w.step("the file limit of %s is restored", n)
	if err := unix.Prlimit(n.Process().Pid, unix.RLIMIT_NOFILE, &before, nil); !errors.Is(err, unix.ESRCH) {
		s.Must(err)
	}
	if !n.Running() {
		s.Must(n.Start(s.Wait())) // as systemd would
	}
	s.awaitHealthy()
	w.awaitHeld("web", s.holder("web"), web4, web6)
}
