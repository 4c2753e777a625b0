package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// frr runs FRR's vrrpd under watchfrr.
type frr struct {
	// advert is the advertisement interval. 0 selects the default of one second.
	advert time.Duration
}

// virtualMAC belongs to virtual router 51 (RFC 9568, section 7.3).
const virtualMAC = "00:00:5e:00:01:33"

// frrStart creates the macvlan interface, which vrrpd leaves to the administrator. The sysctls keep
// eth0 from claiming the VIP with its own MAC address.
const frrStart = `#!/bin/sh -e
sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
[ -e /sys/class/net/vrrp51 ] || ip link add vrrp51 link eth0 address %s type macvlan mode bridge
ip link set vrrp51 protodown on
ip addr replace %s/24 dev vrrp51 metric 100
ip link set vrrp51 up
exec /usr/lib/frr/frrinit.sh start
`

func (frr) programs() []string {
	return []string{"/usr/lib/frr/vrrpd", "/usr/lib/frr/zebra", "/usr/lib/frr/watchfrr"}
}

func (f frr) files(host int) map[string]string {
	config := fmt.Sprintf("log file /var/log/frr/frr.log\ninterface eth0\n vrrp 51 priority %d\n", vrrpPriority(host))
	if f.advert > 0 {
		config += fmt.Sprintf(" vrrp 51 advertisement-interval %d\n", f.advert.Milliseconds())
	}
	config += fmt.Sprintf(" vrrp 51 ip %s\n", vip)
	return map[string]string{
		"/etc/frr/daemons":  "vrrpd=yes\nvtysh_enable=yes\n",
		"/etc/frr/frr.conf": config,
		"/etc/frr/start":    fmt.Sprintf(frrStart, virtualMAC, vip),
	}
}

func (frr) start(ctx context.Context, m *machine) error { return m.spawn(ctx, "/etc/frr/start") }

func (frr) stop(ctx context.Context, m *machine) error {
	return m.run(ctx, "/usr/lib/frr/frrinit.sh stop")
}

func (f frr) move(ctx context.Context, from, _ *machine) error { return f.setPriority(ctx, from, 50) }

func (f frr) undoMove(ctx context.Context, from *machine) error {
	return f.setPriority(ctx, from, vrrpPriority(from.number))
}

func (frr) setPriority(ctx context.Context, m *machine, priority int) error {
	return m.run(ctx, fmt.Sprintf("vtysh -c configure -c 'interface eth0' -c 'vrrp 51 priority %d'", priority))
}

func (frr) ready(ctx context.Context, c *cluster, holder *machine) error {
	if err := requireFirstHost(holder); err != nil {
		return err
	}
	for _, m := range c.others(holder) {
		if err := m.expect(ctx, "vtysh -d vrrpd -c 'show vrrp summary'", "Backup"); err != nil {
			return err
		}
	}
	return nil
}

// frrPortRules let the probe tell hosts apart that share the virtual MAC address. The switch translates between that
// address and the host's own, for the client only. A backup replies to any IP packet that reaches it although no client
// would send one there, so the probe's echo requests to individual hosts are dropped.
const frrPortRules = `add rule bridge frr probe iifname %[1]s oifname client ether saddr %[3]s ether saddr set %[2]s
add rule bridge frr probe iifname client ether daddr %[2]s arp operation request ether daddr set %[3]s
add rule bridge frr probe iifname client ether daddr %[2]s ip protocol icmp drop
`

func (frr) configureSwitch(ctx context.Context, c *cluster) error {
	rules := "add table bridge frr\nflush table bridge frr\n" +
		"add chain bridge frr probe { type filter hook forward priority 1; }\n"
	var ports string
	for _, m := range c.machines {
		rules += fmt.Sprintf(frrPortRules, m.Name, m.MAC, virtualMAC)
		// Backups would also reply to flooded packets, which would hide the downtime.
		ports += fmt.Sprintf("link set dev %[1]s flood off\nfdb replace %[2]s dev %[1]s master static\n", m.Name, m.MAC)
	}
	load := func(input string, command ...string) error {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Stdin = strings.NewReader(input)
		return c.lab.Switch.Do(func() error { return describeFailure(cmd.CombinedOutput()) })
	}
	if err := load(rules, "nft", "-f", "-"); err != nil {
		return err
	}
	return load(ports, "bridge", "-batch", "-")
}
