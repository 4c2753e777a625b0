package bonds

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// waitTimeout is the timeout for conditions. It is long because every instruction in the machine is emulated.
const waitTimeout = 90 * time.Second

type scenario struct{ *harness.Scenario }

func newScenario(t *testing.T, c *harness.Cluster) *scenario {
	return &scenario{&harness.Scenario{T: t, Cluster: c, Timeout: waitTimeout}}
}

func formCluster(t *testing.T, o harness.Options) *scenario {
	t.Helper()
	requireVM(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	c, err := harness.Create(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	s := newScenario(t, c)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s", c.Logs(12<<10))
		}
		if err := c.Close(); err != nil {
			t.Logf("close cluster: %v", err)
		}
	})
	return s
}

// ip runs ip(8) in a namespace.
func ip(ns *lab.Namespace, args string) (string, error) {
	var out []byte
	err := ns.Do(func() (err error) {
		out, err = exec.Command("ip", strings.Fields(args)...).CombinedOutput()
		return err
	})
	if err != nil {
		err = fmt.Errorf("ip %s: %w: %s", args, err, out)
	}
	return string(out), err
}

func ipBatch(ns *lab.Namespace, commands ...string) error {
	for _, args := range commands {
		if _, err := ip(ns, args); err != nil {
			return err
		}
	}
	return nil
}

func (s *scenario) ip(ns *lab.Namespace, args string) string {
	s.Helper()
	out, err := ip(ns, args)
	s.Must(err)
	return out
}

// bond returns a daemon's status of a link.
func (s *scenario) bond(n *harness.Node, name string) api.BondStatus {
	s.Helper()
	b, err := bondOf(s.Wait(), n, name)
	s.Must(err)
	return b
}

func bondOf(ctx context.Context, n *harness.Node, name string) (api.BondStatus, error) {
	list, err := api.Call(ctx, n.Client, api.BondsRequest{Name: name})
	if err != nil {
		return api.BondStatus{}, err
	}
	return list.Bonds[0], nil
}

// awaitBond waits until a daemon's status of a link satisfies wanted.
func (s *scenario) awaitBond(n *harness.Node, name, what string, wanted func(api.BondStatus) bool) api.BondStatus {
	s.Helper()
	var b api.BondStatus
	s.Await(fmt.Sprintf("%s on %s: %s", name, n, what), func(ctx context.Context) (err error) {
		if b, err = bondOf(ctx, n, name); err == nil && !wanted(b) {
			err = fmt.Errorf("status is %+v", b)
		}
		return err
	})
	return b
}

func usable(n int) func(api.BondStatus) bool {
	return func(b api.BondStatus) bool { return b.Usable == n }
}

// awaitForwarding waits until the switch uses the ports. The kernel reports a restored carrier to a bridge only once
// per second.
func (s *scenario) awaitForwarding(ports ...string) {
	s.Helper()
	for _, port := range ports {
		s.Await("the switch uses "+port, func(context.Context) error {
			out, err := ip(s.Lab.Switch, "link show "+port)
			if err == nil && !strings.Contains(out, "state UP") {
				err = errors.New(out)
			}
			return err
		})
	}
}

// vipctl runs vipctl against a daemon.
func (s *scenario) vipctl(n *harness.Node, args ...string) string {
	s.Helper()
	bin, err := harness.Binaries(s.Context())
	s.Must(err)
	out, err := exec.CommandContext(s.Wait(), bin+"/vipctl",
		append([]string{"--socket", n.Socket}, args...)...).CombinedOutput()
	if err != nil {
		s.Fatalf("vipctl %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// checkContains checks that text contains all parts.
func (s *scenario) checkContains(text string, parts ...string) {
	s.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			s.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// rewrite replaces a part of a node file.
func (s *scenario) rewrite(n *harness.Node, old, new string) {
	s.Helper()
	text, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	if !strings.Contains(string(text), old) {
		s.Fatalf("no %q in the node file:\n%s", old, text)
	}
	s.Must(os.WriteFile(n.NodeFile, []byte(strings.Replace(string(text), old, new, 1)), 0o644))
}

// summarize returns the median of some durations, and a summary of them.
func summarize(times []time.Duration) (median time.Duration, text string) {
	slices.Sort(times)
	median = times[len(times)/2]
	return median, fmt.Sprintf("median %v, worst %v of %d",
		median.Round(time.Millisecond), times[len(times)-1].Round(time.Millisecond), len(times))
}
