package systemd

import (
	"testing"
	"time"
)

// The addresses of a daemon that no longer renews its lease disappear, even if a firewall reload has removed the fence.
func TestAddressesEndWithTheLease(t *testing.T) {
	const (
		hasAddress = "ip -o address | grep -qF 192.168.1.100/"
		// allowance is the "about a second" of cluster/core/exceptions.md, and the time that the commands take.
		allowance = 2 * time.Second
	)
	s := newScenario(t, debian, builtPackage(t))
	h := s.hosts[0]
	s.hosts = s.hosts[:1]
	h.boot()
	// A restarted daemon would remove the addresses too.
	h.input("install -D /dev/stdin /etc/systemd/system/vipd.service.d/test.conf", "[Service]\nRestart=no\n")
	h.run("apt install ./vipd_*.deb && systemctl start vipd && vipctl init")
	h.input("vipctl apply -f -", "groups: [{name: web, interface: eth0, addresses: [192.168.1.100/24], probe: false}]")
	for _, tt := range []struct {
		name, fail string
		lease      time.Duration
	}{
		{"daemon hangs", "systemctl kill --kill-who=main --signal=STOP vipd", time.Second},
		{"all processes are killed", "systemctl kill --signal=KILL vipd", time.Second},
		{"no restart follows a restart-hold", "vipctl restart-hold 5s; systemctl stop vipd; sleep 2; " + hasAddress, 3 * time.Second},
	} {
		s.part(tt.name, func() {
			h.run("until " + hasAddress + "; do sleep .1; done")
			h.run("set -e; " + tt.fail + "; systemctl reload nftables")
			h.runWithin(tt.lease+allowance, "while "+hasAddress+"; do sleep .05; done")
			h.run("systemctl kill --signal=CONT vipd; systemctl start vipd")
		})
	}
}
