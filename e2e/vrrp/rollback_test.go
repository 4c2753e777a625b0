package vrrp

import (
	"testing"
	"time"

	"vipd/e2e/harness"
)

// leave removes a node from the cluster and restarts keepalived on its host with the original configuration.
func (m *migrator) leave(i int, how ...string) {
	m.Helper()
	m.vipctl(m.Nodes[i], "", append([]string{"leave"}, how...)...)
	m.pair[i].start(m.files[i])
}

// The migration guide works step by step, and every step can be undone.
func TestLongMigrationAndRollback(t *testing.T) {
	t.Parallel()
	for name, peers := range map[string]func(own, other int) string{
		"multicast": func(int, int) string { return "" },
		"unicast":   unicast,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMigration(t, tutorial("MASTER", 100, peers(1, 2)), tutorial("BACKUP", 90, peers(2, 1)))
			web1 := m.Nodes[0]
			web2 := m.Nodes[1]
			web3 := m.Nodes[2]
			m.replaceBackup()
			m.step("roll back step 2", 0, func() { m.leave(1, "--force") })
			m.replaceBackup()
			m.addThird()
			m.forgetKeepalived()
			m.replaceMaster()
			m.disableVRRP()
			// Wait three advert intervals, so that nothing is known from the time before.
			time.Sleep(3 * time.Second)
			m.step("roll back step 5", plannedMoveLimit, func() {
				m.vipctl(web2, "", "apply", "-f", m.specs)
				m.awaitServedBy(web1)
			})
			m.step("roll back step 4", plannedMoveLimit, func() {
				m.leave(0)
				m.pair[0].awaitLog("Entering MASTER STATE", 1)
				m.awaitServedBy(web1)
				m.awaitKeepalivedMaster()
			})
			m.step("roll back step 3", 0, func() {
				m.vipctl(web3, "", "leave")
				m.leave(1, "--force")
			})
			m.awaitServedBy(web1)
		})
	}
}

// reboot power-cycles a host, with vipd enabled.
func (m *migrator) reboot(n *harness.Node) {
	m.Helper()
	h := n.Host
	m.Must(n.Process().Kill()) // Kill waits, so the data directory is unlocked afterwards.
	m.Must(h.ResetNetwork())
	m.Must(n.Guard(m.Wait()))
	m.ipOn(h, "link", "set", "lo", "up")
	m.ipOn(h, "link", "set", h.Interface, "up")
	m.ipOn(h, "address", "add", h.IPv4.String(), "dev", h.Interface)
	m.Must(n.Start(m.Wait()))
}

// Any host may reboot between the steps.
func TestLongMigrationWithReboots(t *testing.T) {
	t.Parallel()
	m := startMigration(t, tutorial("MASTER", 100, ""), tutorial("BACKUP", 90, ""))
	web1 := m.Nodes[0]
	web2 := m.Nodes[1]
	web3 := m.Nodes[2]
	m.replaceBackup()
	m.step("web2 reboots", 0, func() {
		m.reboot(web2)
		m.awaitKeepalivedMaster()
	})
	m.addThird()
	m.step("web3 and web2 reboot", 0, func() {
		m.reboot(web3)
		m.reboot(web2)
		m.awaitKeepalivedMaster()
	})
	m.replaceMaster()
	m.step("web1 reboots", time.Second, func() {
		m.reboot(web1)
		m.awaitServedBy(web1)
	})
	m.step("web2 reboots, and keepalived was not disabled there", 0, func() {
		m.reboot(web2)
		m.pair[1].start(m.files[1])
		m.Must(m.AwaitHealthy(m.Wait()))
		m.pair[1].stop()
	})
	m.disableVRRP()
}
