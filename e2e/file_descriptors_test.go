package e2e

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// warns returns an error unless a warning exists, or does not exist, as expected.
func warns(s api.Status, code condition.Code, text string, is bool) error {
	if harness.HasCondition(s, code, text) != is {
		return fmt.Errorf("the warnings are %q", s.Conditions)
	}
	return nil
}

// A daemon that cannot open any more files keeps its addresses or loses them to other nodes, and recovers.
func TestNoFileDescriptors(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.leader()
	s.move("web", n)
	w := s.watch(web4, web6)
	w.held("web", n, web4, web6)
	at := time.Now()
	w.step("%s, which leads and holds, may open no more files", n)
	var before unix.Rlimit
	s.Must(unix.Prlimit(n.Process().Pid, unix.RLIMIT_NOFILE, nil, &before))
	s.Must(unix.Prlimit(n.Process().Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil))
	w.dwell(2 * time.Second)
	w.answered("", web4, web6)
	w.shorter(web4, at, failoverLimit)
	w.step("another node is killed meanwhile and starts again")
	other := s.Except(n)[0]
	s.Must(other.Kill())
	w.dwell(time.Second)
	s.Must(other.Start(s.Wait()))
	w.step("%s may again", n)
	s.Must(unix.Prlimit(n.Process().Pid, unix.RLIMIT_NOFILE, &before, nil))
	s.awaitHealthy()
	w.held("web", s.holder("web"), web4, web6)
}
