package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"vipd/cmd/vipctl/doctor"
)

// A mistake is something that `vipctl doctor` finds on a host.
type mistake struct {
	name, cause string
	finding     string // a part of its text
	// follow returns the commands of an operator who has read a finding.
	follow func(doctor.Finding) string
	undo   string // commands that restore the host for the next mistake
}

// printed follows a remedy that contains a command, which is the part that pattern matches. A command with the placeholder PEER
// runs once for each other host.
func printed(pattern string) func(doctor.Finding) string {
	return func(f doctor.Finding) string {
		command := regexp.MustCompile(pattern).FindString(f.Remedy)
		if !strings.Contains(command, "PEER") {
			return command
		}
		return strings.ReplaceAll(command, "PEER", "192.168.1.12") + "\n" + strings.ReplaceAll(command, "PEER", "192.168.1.13")
	}
}

// described follows a remedy that is written in prose, by running commands that do what it says. The test fails if the finding no
// longer contains the given words, because the commands may then be outdated.
func described(words, commands string) func(doctor.Finding) string {
	return func(f doctor.Finding) string {
		if !strings.Contains(f.Text+"\n"+f.Remedy, words) {
			return "echo 'the remedy has changed' >&2; false"
		}
		return commands
	}
}

const (
	dropIn     = "/etc/systemd/system/vipd.service.d/override.conf"
	restart    = "systemctl daemon-reload; vipctl restart-hold 20s; systemctl restart vipd"
	nodeFile   = "/etc/vipd/vipd.yaml"
	upToClause = `^[^;,]+`
	inputChain = "table ip f { chain c { type filter hook input priority 0; "
)

// applyWith returns the commands that edit the specification with sed, and apply it.
func applyWith(edit string) string {
	return "sed -i '" + edit + "' /root/spec.yaml; vipctl apply --force -f /root/spec.yaml"
}

// earlyMistakes are found only on a host that has no peers yet. It has a second network.
var earlyMistakes = []mistake{
	{
		name: "default address", cause: "true", finding: "`listen` defaults to 192.168.1.11",
		follow: described("set `listen` in the node file and restart vipd", "echo 'listen: 10.1.1.1' >"+nodeFile+"; systemctl restart vipd"),
	},
	{
		name: "loopback address", cause: "echo 'listen: 127.0.0.1' >" + nodeFile, finding: "other hosts cannot reach this node",
		follow: described("to an address on the cluster's network", "echo 'listen: 192.168.1.11' >"+nodeFile), undo: "rm " + nodeFile,
	},
	{
		name: "unknown address", cause: "systemctl stop vipd; ip route save default >/run/routes; ip route flush default",
		finding: "this node's address is unknown",
		follow: described("name the daemon's node file with --config, and set listen there",
			"echo 'listen: 192.168.1.11' >"+nodeFile+"; { vipctl doctor --config "+nodeFile+" || true; } | grep 'vipd is not responding'"),
		undo: "ip route restore </run/routes; rm " + nodeFile + "; systemctl start vipd",
	},
}

var mistakes = []mistake{
	{
		name: "stopped daemon", cause: "systemctl stop vipd",
		finding: "vipd is not responding", follow: printed(".+"),
	},
	{
		name: "nftables", cause: "nft -f /etc/nftables.conf",
		finding: "of table filter drops", follow: printed(upToClause), undo: "nft delete table inet filter",
	},
	{
		name: "iptables", cause: "iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables -P INPUT DROP",
		finding: "chain INPUT of table filter drops", follow: printed(upToClause), undo: "nft delete table ip filter",
	},
	{
		name: "iptables without state", cause: "for chain in INPUT OUTPUT; do iptables -A $chain -j REJECT; done",
		finding: "of table filter drops", follow: printed(upToClause), undo: "nft delete table ip filter",
	},
	{
		name:    "nftables without state",
		cause:   "nft add table inet f; for h in input output; do nft add chain inet f $h { type filter hook $h priority 0\\; policy drop\\; }; done",
		finding: "of table f drops", follow: printed(upToClause), undo: "nft delete table inet f",
	},
	{
		name: "ufw", cause: "ufw default deny outgoing; ufw --force enable",
		finding: "of table filter drops", follow: printed(upToClause), undo: "ufw disable",
	},
	{
		name: "firewalld", cause: "apt install -y firewalld; systemctl start firewalld",
		finding: "of table firewalld drops", follow: printed(upToClause), undo: "systemctl stop firewalld",
	},
	{
		name: "one peer", cause: "nft '" + inputChain + "ip saddr 192.168.1.12 udp dport 7956 drop; }; }'",
		finding: "UDP port 7956 from host2", follow: printed(upToClause), undo: "nft delete table ip f",
	},
	{
		name: "datagrams", cause: "nft '" + inputChain + "udp dport 7956 drop; }; }'",
		finding: "no UDP packets arrive from it",
		follow:  described("allow UDP port 7956", "nft insert rule ip f c udp dport 7956 accept"), undo: "nft delete table ip f",
	},
	{
		name: "route", cause: "ip route add prohibit 192.168.1.12",
		finding: "host2 cannot be reached at",
		follow: func(f doctor.Finding) string {
			return "{ " + printed(".+")(f) + " 2>&1 || true; } | grep 'Permission denied' && ip route delete prohibit 192.168.1.12"
		},
	},
	{
		name:    "small MTUs",
		cause:   "nft '" + inputChain + "ip length > 1380 drop; ip saddr 192.168.1.12 ip length > 1300 drop; }; }'",
		finding: "the MTU of eth0, do not reach", follow: printed(`ip link set .*`), undo: "nft delete table ip f; ip link set eth0 mtu 1500",
	},
	{
		name: "capability",
		cause: `install -D /dev/stdin ` + dropIn + ` <<<$'[Service]\nAmbientCapabilities=~CAP_KILL\nCapabilityBoundingSet=~CAP_KILL'; ` +
			restart,
		finding: "runs without CAP_KILL",
		follow: described("add it to AmbientCapabilities and CapabilityBoundingSet",
			`printf '%s=CAP_KILL\n' AmbientCapabilities CapabilityBoundingSet >>`+dropIn+"; "+restart),
	},
	{
		name: "scripts", cause: "mkdir -p /etc/vipd/scripts; chmod g+w /etc/vipd",
		finding: "scripts in /etc/vipd/scripts do not run",
		follow:  described("/etc/vipd can be written by others than root; chmod go-w it", "chmod go-w /etc/vipd"),
	},
	{
		name:    "source address",
		cause:   "ip route add 198.51.100.0/24 dev uplink",
		finding: "use the virtual IP 203.0.113.100 as their source",
		follow:  described("add a permanent address in the subnet of 203.0.113.100 to uplink", "ip address add 203.0.113.11/24 dev uplink"),
		undo:    "ip route delete 198.51.100.0/24",
	},
	{
		name: "shared script directory", cause: "mkdir /var/tmp/scripts; echo 'script_dirs: [/var/tmp/scripts]' >" + nodeFile,
		finding: "scripts in /",
		follow: described("move the scripts, and change `script_dirs`",
			"mv /var/tmp/scripts /opt; echo 'script_dirs: [/opt/scripts]' >"+nodeFile),
		undo: "rm " + nodeFile,
	},
	{
		name: "subnet", cause: applyWith("s/203.0.113.100/203.0.114.100/"),
		finding: "is outside the subnet of uplink (203.0.113.0/24)",
		follow:  described("choose an address in that subnet", applyWith("s/203.0.114.100/203.0.113.100/")),
	},
	{
		name: "missing interface", cause: applyWith("s/interface: uplink/interface: uplnik/"),
		finding: "uplnik, which does not exist",
		follow: described("see vipctl why GROUP, and ip link",
			"{ vipctl why out || true; } | grep uplnik; ip link | grep uplink; "+applyWith("s/uplnik/uplink/")),
	},
	{
		name: "deprecated prefix", cause: "echo 1 >/proc/sys/net/ipv6/conf/uplink/forwarding",
		finding: "does not advertise its prefix",
		follow: func(f doctor.Finding) string {
			_, address, _ := strings.Cut(f.Remedy, "write ")
			return applyWith(`s|"2001:db8::100/64"|` + address + "|")
		},
	},
	{
		name: "proxy", cause: "ip -6 neighbour add proxy 2001:db8::100 dev eth0",
		finding: "proxies neighbour discovery", follow: printed(".+"),
	},
	{
		name: "class", cause: "tc qdisc add dev uplink root handle 7800: pfifo",
		finding: "uses the handle 7800:", follow: described("choose a handle below 400:", "tc qdisc replace dev uplink root handle 3ff: pfifo"),
	},
	{
		name:    "missing address",
		cause:   "echo 'listen: [192.168.1.11, 10.1.1.1]' >" + nodeFile,
		finding: "no interface has the address 10.1.1.1",
		follow:  described("bring up the interface that has it", "ip address add 10.1.1.1/24 dev uplink"), undo: "rm " + nodeFile,
	},
	{
		name: "node file", cause: "echo 'lisen: 192.168.1.11' >" + nodeFile,
		finding: "lisen", follow: described("check it with: vipd --check", "sed -i s/lisen/listen/ "+nodeFile+"; vipd --check"),
	},
	{
		name:    "full disk",
		cause:   "mount -t tmpfs -o size=210M none /mnt; mkdir /mnt/{data,junk}; fallocate -l 50M /mnt/junk/f; echo 'data_dir: /mnt/data' >" + nodeFile,
		finding: "MiB left",
		follow:  func(f doctor.Finding) string { return printed("du .*")(f) + " | grep /mnt/junk && rm -r /mnt/junk" }, undo: "rm " + nodeFile,
	},
	{ // TestLongConditionRemedies has the other conditions.
		name: "pause", cause: "vipctl pause",
		finding: "Automatic failover is paused", follow: printed("vipctl resume"),
	},
	{
		name:    "port",
		cause:   "systemctl stop vipd; systemd-run -u squatter systemd-socket-activate -l 0.0.0.0:7957 true; until ss -tln | grep :7957; do :; done",
		finding: "another program uses TCP port 7957",
		follow: func(f doctor.Finding) string {
			return printed("ss -[^`]*")(f) + " | grep systemd-socket && systemctl stop squatter && systemctl start vipd"
		},
	},
}

const remedySpecification = `
groups:
- {name: web, interface: eth0, addresses: [192.168.1.100/24], vrrp: {virtual_router_id: 51}}
- {name: out, interface: uplink, addresses: [203.0.113.100/24, "2001:db8::100/64"], nodes: [host1], probe: false}
`

// Each remedy makes its finding go away, and leaves a cluster that works.
func TestLongDoctorRemedies(t *testing.T) {
	s := newScenario(t, debianWithDNF, builtPackage(t))
	h := s.hosts[0]
	s.each((*host).boot)
	s.each(func(h *host) { h.run("nft flush ruleset; apt install ./vipd_*.deb && systemctl start vipd") })
	h.run("ip link add uplink up type veth peer far && ip link set far up && ip address add 10.1.1.1/24 dev uplink")
	for _, m := range earlyMistakes {
		s.part(m.name, func() {
			h.makeAndMend(m)
			h.run(interactiveShell + m.undo)
		})
	}
	h.run("ip address delete 10.1.1.1/24 dev uplink && vipctl init")
	for _, other := range s.hosts[1:] {
		other.input("vipctl join -", h.run("vipctl token"))
	}
	h.input("cat >/root/spec.yaml && vipctl apply -f /root/spec.yaml && vipctl status --wait", remedySpecification)
	for _, m := range mistakes {
		s.part(m.name, func() {
			h.makeAndMend(m)
			h.run("vipctl status --wait")
			for _, from := range s.hosts[:2] {
				from.run("until ! vipctl doctor | grep -E 'host. (refuses|cannot be reached|accepts TCP)'; do sleep .2; done")
			}
			h.run(interactiveShell + m.undo)
		})
	}
	s.part("ordinary user", func() {
		h.run("runuser -u nobody vipctl doctor | grep 'sudo vipctl doctor' && ! vipctl doctor | grep 'requires root'")
	})
	s.part("network manager", func() {
		h.run("vipctl move web host1 && vipctl move web --auto && vipctl doctor | grep 'run vipctl drain NODE first'")
		h.run("vipctl drain host1 --force && ! ip address | grep 192.168.1.100 && networkctl reconfigure eth0")
		h.run("vipctl undrain host1 && vipctl status --wait")
	})
	// A test of package doctor shows the rest of this remedy, because only a virtual machine can have a slow disk.
	s.part("copied data directory", func() {
		h.run("systemctl stop vipd; mount -t tmpfs none /mnt; cp -a /var/lib/vipd /mnt; mount --bind /mnt/vipd /var/lib/vipd")
		h.run("systemctl start vipd && vipctl status --wait && vipctl pause && vipctl resume")
	})
}

// vipd has not been told to take the members of a new bond from systemd-networkd, which then has nothing left to manage.
func TestHostFollowsBondRemedies(t *testing.T) {
	s := newBondScenario(t)
	h, netplan := s.hosts[0], networkPrograms[1]
	h.mask(append(netplan.others, "nginx")...)
	h.write(netplan.file, netplan.text)
	h.boot()
	h.run("until ip route | grep 10.5.0.0; do sleep .2; done; dpkg -i /vipd_*.deb && systemctl start vipd")
	h.input("cat >"+nodeFile, s.document("docs/bonds.md", "## Let vipd build a bond").block("bonds:"))
	h.makeAndMend(mistake{cause: "true", finding: "and will remove it from bond0", follow: printed(".+")})
	h.checkBond("after the remedy")
	h.makeAndMend(mistake{
		cause:   "systemctl unmask systemd-networkd-wait-online; systemctl enable systemd-networkd-wait-online",
		finding: "systemd-networkd manages no interface", follow: printed(".+"),
	})
}

func (h *host) makeAndMend(m mistake) {
	h.Helper()
	h.run(interactiveShell + m.cause)
	var found []doctor.Finding
	h.Await("doctor finds it", func(context.Context) error { // The daemon needs a moment for some conditions.
		if found = h.findings(m.finding); len(found) == 0 {
			return errors.New(h.run("vipctl doctor || true"))
		}
		return nil
	})
	isAboutVRRP := func(f doctor.Finding) bool { return strings.Contains(f.Text, "VRRP") }
	if strings.Contains(m.finding, "of table") && !slices.ContainsFunc(found, isAboutVRRP) {
		h.Errorf("doctor has missed that the firewall drops adverts: %+v", found)
	}
	var followed []string
	for _, f := range found {
		if commands := m.follow(f); !slices.Contains(followed, commands) {
			h.Logf("%s: %s", f.Text, commands)
			h.run(interactiveShell + commands)
			followed = append(followed, commands)
		}
	}
	h.Await("the finding goes away", func(context.Context) error {
		if left := h.findings(m.finding); len(left) > 0 {
			return fmt.Errorf("doctor says %+v", left)
		}
		return nil
	})
}

// findings returns the findings of `vipctl doctor` that contain some text.
func (h *host) findings(text string) []doctor.Finding {
	h.Helper()
	var result struct{ Findings []doctor.Finding }
	h.Must(json.Unmarshal([]byte(h.run("vipctl doctor -o json || true")), &result))
	return slices.DeleteFunc(result.Findings, func(f doctor.Finding) bool { return !strings.Contains(f.Text, text) })
}
