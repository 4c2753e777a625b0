package vrrp

import (
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
)

// In every VRRP flavour, the cluster becomes master when it is alone, yields to a keepalived of higher priority, and
// takes over when that fails. A keepalived of lower priority does not notice a failover inside the cluster. tshark
// validates all adverts.
func TestSharesWithKeepalived(t *testing.T) { shareWithKeepalived(t, flavours[:2]) }

func TestLongSharesWithKeepalived(t *testing.T) { shareWithKeepalived(t, flavours[2:]) }

func shareWithKeepalived(t *testing.T, flavours []flavour) {
	t.Parallel()
	for _, f := range flavours {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			m := &mixedCluster{scenario: formCluster(t, 3), flavour: f}
			if got := m.peer.host.IPv4.Addr(); len(f.section.UnicastPeers) > 0 && got != f.section.UnicastPeers[0] {
				t.Fatalf("the peer is %s", got)
			}
			m.apply(group(f.section, f.address))
			m.awaitState("MASTER")
			m.w = m.watch(f.addr())
			m.w.awaitServed("")
			c := m.captureOn(m.peer.host)
			m.keepalivedFails()
			if f.name == "IPv6" { // These cases do not depend on the flavour, so one is enough.
				m.prioritiesChange()
				m.masterFails()
			}
			c.validate()
			m.peer.stop()
		})
	}
}

// mixedCluster is a cluster with a keepalived beside it.
type mixedCluster struct {
	*scenario
	flavour
	w *watch
}

func (m *mixedCluster) config(priority string) string {
	return instance("  priority "+priority+"\n"+m.lines, m.address)
}

// keepalivedFails kills, cuts off and stops a keepalived of higher priority, which recovers after each fault.
func (m *mixedCluster) keepalivedFails() {
	m.Helper()
	m.checkYields(func() { m.peer.start(m.config("200")) })
	v := m.awaitRouter("knows the master", func(v api.VRRPStatus) bool {
		return v.Master != "" && netip.MustParseAddr(v.Master).Is6() == m.addr().Is6()
	})
	if v.Priority != 100 || len(v.Dropped) > 0 {
		m.Errorf("VRRP status = %+v, want priority 100 and no drops", v)
	}
	m.checkTakeover("keepalived is killed", m.masterDownInterval(100), func() { m.peer.kill(m.address) })

	m.checkYields(func() { m.peer.start(m.config("200")) })
	m.checkTakeover("keepalived is cut off", m.masterDownInterval(100), func() { m.Must(m.peer.host.Cut()) })
	m.checkYields(func() { m.Must(m.peer.host.Repair()) })

	m.checkTakeover("keepalived stops", m.masterDownInterval(100)-3*m.section.AdvertInt, m.peer.stop)
}

// checkYields runs do and expects keepalived to become master.
func (m *mixedCluster) checkYields(do func()) {
	m.Helper()
	do()
	m.awaitState("BACKUP")
	m.w.awaitServed(m.peer.host.Name)
}

// checkTakeover runs do and expects the cluster to become master within limit.
func (m *mixedCluster) checkTakeover(what string, limit time.Duration, do func()) {
	m.Helper()
	at := time.Now()
	do()
	took := m.w.awaitServedByCluster(at, nil).Sub(at)
	m.Logf("%s: the cluster took over in %v, a backup waits at most %v", what, took.Round(time.Millisecond), limit)
	if took > limit+20*time.Millisecond+slack {
		m.Errorf("%s: the cluster took over in %v", what, took)
	}
	m.awaitState("MASTER")
}

// prioritiesChange starts keepalived with a lower priority, and reloads it with a higher and then the lower one again.
func (m *mixedCluster) prioritiesChange() {
	m.Helper()
	m.peer.start(m.config("50"))
	before := m.awaitState("MASTER").Sent
	m.awaitRouter("has sent more", func(v api.VRRPStatus) bool { return v.Sent > before+5 })
	if n := m.peer.masters(); n > 0 {
		m.Errorf("keepalived of lower priority was master %d times", n)
	}
	m.checkYields(func() { m.reload("200") })
	m.reload("50")
	m.awaitState("MASTER")
	m.w.awaitServed("")
}

// reload gives keepalived another priority while it runs.
func (m *mixedCluster) reload(priority string) {
	m.Helper()
	m.Must(os.WriteFile(m.peer.path("conf"), []byte(m.config(priority)), 0o600))
	m.Must(syscall.Kill(m.peer.parent.Pid, syscall.SIGHUP))
}

// masterFails kills, cuts off and stops the cluster's master. A keepalived of lower priority must not notice.
func (m *mixedCluster) masterFails() {
	m.Helper()
	before := m.peer.masters()
	restart := func(n *harness.Node) error { return n.Restart(m.Wait()) }
	for _, fault := range []struct {
		name       string
		fail, undo func(*harness.Node) error
	}{
		{"is killed", (*harness.Node).Kill, restart},
		{
			"is cut off", func(n *harness.Node) error { return n.Host.Cut() },
			func(n *harness.Node) error { return n.Host.Repair() },
		},
		{"stops", func(n *harness.Node) error { return n.Terminate(m.Wait()) }, restart},
	} {
		n := m.holder()
		at := time.Now()
		m.Must(fault.fail(n))
		took := m.w.awaitServedByCluster(at, n).Sub(at)
		m.Logf("the master %s: the next node took over after %v", fault.name, took.Round(time.Millisecond))
		m.Must(m.AwaitGroup(m.Wait(), "web", "has moved", func(g api.GroupStatus) bool {
			return g.Holder != "" && g.Holder != n.Name && g.VRRP.State == "MASTER"
		}))
		m.Must(fault.undo(n))
		m.Must(m.AwaitHealthy(m.Wait()))
	}
	if n := m.peer.masters() - before; n > 0 && m.section.AdvertInt >= 500*time.Millisecond {
		m.Errorf("keepalived was master %d times", n)
	} else if n > 0 {
		m.Logf("keepalived was master %d times: a failover inside the cluster takes longer than three adverts", n)
	}
}
