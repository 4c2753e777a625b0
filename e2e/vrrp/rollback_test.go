package vrrp

import (
	"testing"
	"time"

	"vipd/e2e/harness"
)

// leave removes a node from the cluster and restarts keepalived on its host with the original configuration.
func (m *mover) leave(i int, how ...string) {
	m.Helper()
	m.vipctl(m.Nodes[i], "", append([]string{"leave"}, how...)...)
	m.pair[i].start(m.files[i])
}

// The migration guide works step by step, and every step can be undone.
func TestMoveAndReturn(t *testing.T) {
	t.Parallel()
	for name, peers := range map[string]func(own, other int) string{
		"multicast": func(int, int) string { return "" },
		"unicast":   unicast,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := migration(t, tutorial("MASTER", 100, peers(1, 2)), tutorial("BACKUP", 90, peers(2, 1)))
			web1, web2, web3 := m.Nodes[0], m.Nodes[1], m.Nodes[2]
			m.replaceBackup()
			m.step("return from step 2", nothing, func() { m.leave(1, "--force") })
			m.replaceBackup()
			m.addThird()
			m.forgetKeepalived()
			m.replaceMaster()
			m.disableVRRP()
			time.Sleep(3 * time.Second) // three advert intervals, so that the new router has no predecessor to continue from
			m.step("return from step 5", nothing, func() {
				m.vipctl(web2, "", "apply", "-f", m.specs)
				m.holds(web1)
			})
			m.step("return from step 4", nothing, func() {
				m.leave(0)
				m.pair[0].said("Entering MASTER STATE", 1)
				m.holds(web1)
				m.keepalivedIsMaster()
			})
			m.step("return from step 3", nothing, func() {
				m.vipctl(web3, "", "leave")
				m.leave(1, "--force")
			})
			m.holds(web1)
		})
	}
}

// reboot switches a host off and on, with vipd enabled.
func (m *mover) reboot(n *harness.Node) {
	m.Helper()
	h := n.Host
	m.Must(n.Process().Kill()) // and wait, for it has locked the data directory
	m.Must(h.ResetNetwork())
	m.Must(n.Guard(m.Wait()))
	m.ipOn(h, "link", "set", "lo", "up")
	m.ipOn(h, "link", "set", h.Interface, "up")
	m.ipOn(h, "address", "add", h.IPv4.String(), "dev", h.Interface)
	m.Must(n.Start(m.Wait()))
}

// Any host may reboot between the steps.
func TestLongMoveWithReboots(t *testing.T) {
	t.Parallel()
	m := migration(t, tutorial("MASTER", 100, ""), tutorial("BACKUP", 90, ""))
	web1, web2, web3 := m.Nodes[0], m.Nodes[1], m.Nodes[2]
	m.replaceBackup()
	m.step("web2 reboots", nothing, func() {
		m.reboot(web2)
		m.keepalivedIsMaster()
	})
	m.addThird()
	m.step("web3 and web2 reboot", nothing, func() {
		m.reboot(web3)
		m.reboot(web2)
		m.keepalivedIsMaster()
	})
	m.replaceMaster()
	m.step("web1 reboots", time.Second, func() {
		m.reboot(web1)
		m.holds(web1)
	})
	m.step("web2 reboots, and keepalived was not disabled there", nothing, func() {
		m.reboot(web2)
		m.pair[1].start(m.files[1])
		m.Must(m.AwaitHealthy(m.Wait()))
		m.pair[1].stop()
	})
	m.disableVRRP()
}
