package systemd

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// Rebooting the witness, the standby and the holder, one after another, costs a client no more than a planned move.
func TestLongRebootsInAnyOrder(t *testing.T) {
	s := newScenario(t, debian, builtPackage(t))
	s.each((*host).boot)
	s.each((*host).openPorts)
	s.example().follow()
	w := s.watch()
	w.awaitHolder("host1")

	before := time.Now()
	checkRequests := s.sendRequests()
	for _, i := range []int{2, 1, 0, 2, 0, 1} {
		h := s.hosts[i]
		s.awaitDispensable(h)
		h.reboot()
		h.run("until vipctl status | grep 'One node can fail'; do sleep .1; done")
	}
	w.checkDowntime(before, maxPlannedDowntime)
	checkRequests(maxRequestDelay)
}

// Two hosts without a witness need nothing but `on_quorum_loss: vrrp`. Either can be rebooted or upgraded, and the last one
// alive serves, even after a reboot of its own.
func TestLongPairWithoutWitness(t *testing.T) {
	s := newScenario(t, debian, builtPackage(t))
	s.hosts = s.hosts[:2]
	s.each((*host).boot)
	s.formPair()
	host1 := s.hosts[0]
	host2 := s.hosts[1]
	w := s.watch()
	w.awaitHolder("host1")

	before := time.Now()
	checkRequests := s.sendRequests()
	for _, h := range []*host{host2, host1} {
		restartDaemon := func() { h.run("systemctl restart vipd") }
		for _, maintain := range []func(){h.reboot, restartDaemon} {
			s.awaitDispensable(h)
			maintain()
			h.run("until [ $(vipctl status | grep -c ' voter  *alive ') = 2 ]; do sleep .1; done")
			w.awaitHolder("host1")
		}
	}
	w.checkDowntime(before, maxPlannedDowntime)
	checkRequests(maxRequestDelay)

	host1.powerOff()
	w.awaitHolder("host2")
	host2.reboot()
	w.awaitHolder("host2")
	host2.expect("curl http://"+virtual.String()+"/", regexp.MustCompile("Welcome to nginx"))
}

// awaitDispensable asks whether the cluster can do without a host, as docs/operations.md advises, until it can.
func (s *scenario) awaitDispensable(h *host) {
	s.Helper()
	s.hosts[1].run("until vipctl drain --dry-run " + h.Name + "; do sleep .1; done")
}

// formPair creates a cluster of the first two hosts, and applies the README's specification with the VRRP fallback.
func (s *scenario) formPair() {
	s.Helper()
	s.each(func(h *host) {
		h.openPorts()
		h.run(`set -e
			sed -i '/hook input/a meta l4proto 112 accept' /etc/nftables.conf
			nft -f /etc/nftables.conf
			apt install -y nginx ./vipd_*.deb
			systemctl enable --now vipd`)
	})
	first := s.hosts[0]
	first.run("vipctl init")
	s.hosts[1].input("vipctl join -", first.run("vipctl token 2>/dev/null"))
	first.input("vipctl apply -f -", strings.Replace(s.exampleSpecification(), "  checks:", "  on_quorum_loss: vrrp\n  checks:", 1))
}
