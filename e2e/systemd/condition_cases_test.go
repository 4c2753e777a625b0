package systemd

import (
	"slices"

	"vipd/cluster/condition"
)

// followedElsewhere names the tests that follow the remedies for which these hosts lack the equipment.
var followedElsewhere = map[condition.Code]string{
	condition.BondDegraded:       "bonds.TestHostsBridgeOnBond",
	condition.CatchingUp:         "world.TestCatchingUpEnds",
	condition.DiskFailed:         "e2e.TestDiskReadOnly",
	condition.DiskHung:           "e2e.TestDiskHangs",
	condition.DiskNearlyFull:     "e2e.TestDiskFull",
	condition.DiskSlow:           "kernel.TestLongDoctorRemedies",
	condition.DuplicateNode:      "e2e.TestCloneReplacesAnIsolatedNode",
	condition.FenceClosed:        "world.TestClosedFenceIsExplained",
	condition.ForeignVRRP:        "vrrp.TestKeepalivedOnMemberHost",
	condition.SpecRejected:       "world.TestApplyReplacesAForgery",
	condition.UpgradePending:     "e2e.TestLongRollingUpgrade",
	condition.VRRPMismatch:       "vrrp.TestMismatchedSettings",
	condition.WitnessKeysInvalid: "e2e.TestUpgradeFromEarlierReleases",
	condition.WitnessSlow:        "world.TestProfileForASlowWitness",
}

var (
	token          = onHost1("`vipctl token`")
	drill          = onHost1("held host2; vipctl drain host3; until vipctl drill web --dry-run; do sleep .2; done; `vipctl drill web` --yes; vipctl undrain host3 # any other standby drained")
	bootstrapCases = []remedyCase{
		{code: condition.NotInCluster, remedy: []step{onHost1("`vipctl init`")}},
		{code: condition.NotInCluster, at: 1, remedy: []step{token, onHost2("`vipctl join -`")}},
		{code: condition.NotInCluster, at: 2, remedy: []step{token, onHost3("`vipctl join -`")}},
		{code: condition.NoGroups, remedy: []step{onHost1("web # vipctl apply -f FILE")}},
	}
	// The cases of a sequence run in order, and the cluster is not reset between them.
	sequences = slices.Concat(nodeSequences, networkSequences, addressSequences, checkSequences, scriptSequences, memberSequences)
)

const (
	cutOff = "drop netdev '' 'ingress device eth0'; drop netdev '' 'egress device eth0' "
)

var nodeSequences = [][]remedyCase{
	{{code: condition.NodeStopped, cause: []step{onHost2("systemctl stop vipd")}, remedy: []step{onHost2("`systemctl start vipd`")}}},
	{{code: condition.NodeFailed, cause: []step{onHost2(cutOff)}, remedy: []step{onHost2("`systemctl status vipd`; pass # the network")}}},
	{
		{code: condition.NodeUnreachable, cause: []step{onStandbys(cutOff)}, remedy: []step{onStandbys("pass # the network")}},
		{code: condition.NoQuorum, cause: []step{onStandbys("systemctl stop vipd")}, remedy: []step{onStandbys("systemctl start vipd # Start the voters")}},
	},
	{{
		code: condition.VRRPFallback, cause: []step{onHost1("web 'on_quorum_loss: vrrp'"), onStandbys("systemctl stop vipd")},
		remedy: []step{onStandbys("systemctl start vipd # Restore the quorum")},
	}},
	{{
		code: condition.StartupBlocked, at: 1,
		cause:  []step{onHost2("systemctl stop vipd; ip address delete 192.168.1.12/24 dev eth0; configure 'listen: 192.168.1.12'")},
		remedy: []step{onHost2("ip address replace 192.168.1.12/24 dev eth0; rm " + nodeFile + " # continues by itself")},
	}},
	{{code: condition.Paused, cause: []step{onHost1("vipctl pause")}, remedy: []step{onHost1("`vipctl move` web host2; `vipctl drain` host2; vipctl undrain host2; `vipctl resume`")}}},
	{{code: condition.NodeDrained, cause: []step{onHost1("vipctl drain host2")}, remedy: []step{onHost1("`vipctl undrain host2`")}}},
	{{code: condition.RestartHold, cause: []step{onHost1("vipctl restart-hold 3s")}, remedy: []step{onHost1("true # Wait until the hold expires")}}},
	{{
		code: condition.NodeRestarting, at: 1, cause: []step{onHost1("vipctl restart-hold 6s; systemctl stop vipd")},
		remedy: []step{onHost2("held host. # its groups fail over"), onHost2("held 'host[23]'"), onHost1("systemctl start vipd")},
	}},
	{{code: condition.Drill, at: 1, cause: []step{onHost1("systemd-run vipctl drill web --yes")}, remedy: []step{onHost2("`vipctl events` | grep -i 'drill.*root\\|root.*drill'")}}},
	{{
		code: condition.RestartPending, cause: []step{onHost1("cp /usr/sbin/vipd /usr/sbin/new; echo >>/usr/sbin/new; mv /usr/sbin/{new,vipd}")},
		remedy: []step{onHost1("`vipctl restart-hold 20s && systemctl restart vipd`")},
	}},
	{{
		code: condition.FenceDisabled, cause: []step{onHost2("configure 'fence: none'")},
		remedy: []step{onHost2("configure '' # from the node file, and restart vipd")},
	}},
	{{
		code: condition.FenceRemoved, cause: []step{onHost2("nft flush ruleset")},
		remedy: []step{onHost2("nft list table inet vipd # restores the filter by itself")},
	}},
}

const twoLinks = `n=$(hostname | tr -d host); ip address add 10.1.1.$n/24 dev eth0; configure "listen: [192.168.1.1$n, 10.1.1.$n]"; vipctl status --wait`

var networkSequences = [][]remedyCase{
	{{
		code: condition.NoLeader, cause: []step{onAll("drop inet 'tcp dport 7957'")},
		remedy: []step{onHost1("`vipctl doctor` | grep 'drops.*7957'; `systemctl stop vipd`"), onHost2("held 'host[23]'"), onHost1("systemctl start vipd"), onAll("pass")},
	}},
	{{
		code: condition.TCPBlocked, cause: []step{onHost2("drop inet 'tcp dport 7957'")},
		remedy: []step{onHost2("`vipctl doctor` | grep 'drops.*7957'; pass # allow the cluster port")},
	}},
	{{
		code: condition.UDPBlocked, at: 1, cause: []step{onHost2("drop inet 'ip saddr 192.168.1.13 udp dport 7956'")},
		remedy: []step{onHost2("pass # allow the gossip port")},
	}},
	{{
		code: condition.NodeWithoutLease, cause: []step{onHost1("web 'probe: false'"), onHost2("drop inet 'udp dport 7956'")},
		remedy: []step{onHost2("`vipctl status` | grep -i 'no quorum'; pass")},
	}},
	{{
		code: condition.LinkDown, cause: []step{onAll(twoLinks), onHost3("ip address flush to 10.1.1.0/24")},
		remedy: []step{onAll("n=$(hostname | tr -d host); configure \"listen: 192.168.1.1$n\" # take it out of"), onAll("ip address flush to 10.1.1.0/24; rm " + nodeFile)},
	}},
	{{
		code: condition.FramesLost, cause: []step{onHost2("drop netdev 'numgen random mod 100 < 40' 'ingress device eth0'")},
		remedy: []step{onHost2("`ip -s link`; pass # Check the cable")},
	}},
	{{
		code: condition.InterfaceDown, cause: []step{onHost1("ip link add eth8 up type veth peer eth9; on=eth8 web 'nodes: [host1], probe: false'")},
		remedy: []step{onHost1("`ip link` | grep eth8@ | grep -v LOWER_UP; ip link set eth9 up")},
	}, {
		code: condition.GroupUnverified, cause: []step{onHost1("on=eth8 web 'nodes: [host1]'")},
		remedy: []step{onHost1("on=eth8 web 'nodes: [host1], `probe: false`'")},
	}, {
		code: condition.GroupNotProbed, remedy: []step{onHost1("web; ip link delete eth8"), onClient("ping -c1 -w5 192.168.1.100 # from outside the cluster")},
	}},
	{{
		code: condition.SegmentIsolated, cause: []step{onHost2("drop netdev 'meta protocol != ip' 'ingress device eth0'")},
		remedy: []step{onHost2("pass # the switch port")},
	}},
}

const (
	dropARP   = "drop arp 'arp daddr ip 192.168.1.100'"
	dropPings = "drop inet 'ip daddr 192.168.1.100'"
	takeVIP   = "ip address add 192.168.1.100/24 dev eth0"
	giveVIP   = "ip address delete 192.168.1.100/24 dev eth0 # Remove the address from that host"
)

var addressSequences = [][]remedyCase{
	{{
		code: condition.GroupUnreachable, cause: []step{onHost1("web 'nodes: [host1]';" + dropARP + ";" + dropPings)},
		remedy: []step{onHost1("pass # Check the firewall of host1")},
	}},
	{{
		code: condition.Blackholed, cause: []step{onHost1(dropARP + ";" + dropPings)},
		remedy: []step{onHost1("pass"), drill},
	}},
	{{
		code: condition.GroupPartlyReachable,
		cause: []step{
			onHost3("cat /sys/class/net/eth0/address"),
			onHost1("drop netdev \"ether saddr $(cat) arp daddr ip 192.168.1.100\" 'ingress device eth0'; drop inet 'ip saddr 192.168.1.13 ip daddr 192.168.1.100'"),
		},
		remedy: []step{onHost1("pass # Check the network between")},
	}},
	{{code: condition.PingsDropped, cause: []step{onHost1("web 'nodes: [host1]'; sleep 3;" + dropPings)}, remedy: []step{onHost1("pass # Check the firewall")}}},
	{{
		code:   condition.VirtualMACBlocked,
		cause:  []step{onHost1("drop netdev 'ether saddr 00:00:5e:00:01:33' 'egress device eth0'; web 'nodes: [host1], vrrp: {virtual_router_id: 51, virtual_mac: true}'")},
		remedy: []step{onHost1("web 'nodes: [host1], vrrp: {virtual_router_id: 51}' # virtual_mac")},
	}},
	{{
		code: condition.AddressInUse, cause: []step{onClient("ip address add 192.168.1.101/24 dev eth0"), onHost1("ip=192.168.1.101/24 web")},
		remedy: []step{onClient("ip address delete 192.168.1.101/24 dev eth0 # Remove the address from that host")},
	}, {
		code: condition.AddressInUse, cause: []step{onHost1("ip=192.168.1.200/24 web")},
		remedy: []step{onHost1("ip=192.168.1.200/24 web '`probe: false`'")},
	}},
	{{code: condition.AddressConflict, cause: []step{onClient(takeVIP + "; ping -c1 -W1 -I 192.168.1.100 192.168.1.99 || true")}, remedy: []step{onClient(giveVIP)}}},
	{{
		code: condition.ForeignAddress, cause: []step{onHost2("ip address add 192.168.1.100/32 dev lo")},
		remedy: []step{onHost2("ip address delete 192.168.1.100/32 dev lo # from the interface")},
	}},
	{{code: condition.PrefixTooWide, cause: []step{onHost1("ip=192.168.1.100/16 web")}, remedy: []step{onHost1("web # Correct the prefix length")}}},
	{{
		code: condition.RoutesMissing, cause: []step{onHost1("web 'routes: [198.51.100.0/24 via 10.7.7.7]'")},
		remedy: []step{onHost1("web '`routes`: [198.51.100.0/24 via 192.168.1.1]'")},
	}},
	{{
		code: condition.StaleHost, cause: []step{onHost1("web 'failback: manual'; vipctl move web host2")},
		remedy: []step{onHost1("`vipctl readmit web host1`")},
	}},
}

const (
	nginxCheck = "web 'checks: [c]' '{name: c, unit: nginx.service}'"
	siteCheck  = "web 'checks: [c]' '{name: c, http: \"http://192.168.1.100/\", about: service, start_period: 4s}'"
)

var checkSequences = [][]remedyCase{
	{
		{
			code: condition.CheckFailing, cause: []step{onHost1(nginxCheck), onHost2("systemctl stop nginx")},
			remedy: []step{onHost1("`vipctl checks` | grep -i fail"), onHost2("systemctl start nginx # Repair the service")},
		}, {
			code: condition.SinglePointOfFailure, cause: []step{onStandbys("systemctl stop nginx")},
			remedy: []step{onHost1("vipctl why web | grep nginx # vipctl why GROUP"), onStandbys("systemctl start nginx # Fix the other conditions")},
		}, {
			code: condition.ServiceFailing, cause: []step{onStandbys("systemctl stop nginx"), onHost1("systemctl stop nginx")},
			remedy: []step{onHost1("`vipctl why web` | grep nginx"), onAll("systemctl start nginx # Repair the service")},
		},
	},
	{{
		code: condition.ServiceStarting, cause: []step{onHost1("systemctl stop nginx;" + siteCheck)},
		remedy: []step{onHost1("held 'host[23]' # the group moves to another node")},
	}, {
		code: condition.ServiceFailed, remedy: []step{onHost1("systemctl start nginx"), drill},
	}},
	{{
		code: condition.ServiceUnreachable, cause: []step{onHost1(siteCheck + "; drop inet 'iif eth0 tcp dport 80'")},
		remedy: []step{onHost1("`vipctl move web` host2")},
	}, {
		code: condition.ServiceUnreachable, cause: []step{onHost1("vipctl move web host1")},
		remedy: []step{onHost1("web 'checks: [c]' '{name: c, http: \"http://`127.0.0.1`/\", about: service}'")},
	}},
	{{
		code: condition.CheckTestsVIP, cause: []step{onAll("echo 192.168.1.100 site >>/etc/hosts"), onHost1("web 'checks: [c]' '{name: c, http: \"http://site/\"}'")},
		remedy: []step{onHost1("web 'checks: [c]' '{name: c, http: \"http://site/\", `about: service`}'")},
	}, {
		code: condition.CheckTestsVIP, cause: []step{onHost1("web 'checks: [c]' '{name: c, http: \"http://site/\"}'")},
		remedy: []step{onHost1("web 'checks: [c]' '{name: c, http: {url: \"http://`127.0.0.1`/\", `host`: site}}'")},
	}},
	{{
		code: condition.CheckBroken, cause: []step{onHost1("install -m 600 /dev/stdin /run/weight <<<0; web 'checks: [c]' '{name: c, file: /run/weight}'")},
		remedy: []step{onHost1("chown vipd /run/weight # readable by the user vipd")},
	}},
	{{
		code: condition.GroupDown, cause: []step{onHost1("web 'checks: [c]' '{name: c, interface: eth8}'")},
		remedy: []step{onHost1("`vipctl why web` | grep eth8; ip link add eth8 up type veth peer eth9; ip link set eth9 up")},
	}},
	{{
		code:   condition.CannotHold,
		cause:  []step{onAll("printf '[Service]\\nExecStart=sleep inf' >/etc/systemd/system/db.service; systemctl daemon-reload"), onHost1("web 'service: db.service'")},
		remedy: []step{onAll("`vipctl doctor` | grep db.service; echo 'services: [db.service]' >" + nodeFile + "; vipctl reload # Fix the cause")},
	}},
}

const (
	// The scripts' behaviour depends on files in /var/lib, so that they are the same on all hosts.
	failOnce   = "program 'if [ -e /var/lib/broken ]; then echo the cause; exit 1; fi'"
	readOutput = "`journalctl -u vipd` | grep 'the cause'; rm /var/lib/broken"
	provider   = "program 'exit $(cat /var/lib/provider)'; echo 0 >/var/lib/provider"
	byHand     = "runuser -u vipd-script -- /etc/vipd/scripts/s check || echo 0 >/var/lib/provider # script by hand"
)

var scriptSequences = [][]remedyCase{
	{{
		code:   condition.PrepareFailed,
		cause:  []step{onAll(failOnce), onHost1("touch /var/lib/broken; vipctl move web host2; web 'prepare: /etc/vipd/scripts/s'; vipctl move web host1 || true")},
		remedy: []step{onHost1(readOutput + "; vipctl move web --auto"), drill},
	}},
	{{
		code:   condition.ReleaseFailed,
		cause:  []step{onAll(failOnce), onHost1("touch /var/lib/broken; web 'release: /etc/vipd/scripts/s, damping: 5s'; vipctl move web host2")},
		remedy: []step{onHost1(readOutput + " # ends after the group's `damping` time")},
	}},
	{{
		code:   condition.NotifyFailed,
		cause:  []step{onAll(failOnce), onHost1("touch /var/lib/broken; web 'notify: {any: /etc/vipd/scripts/s}'; vipctl move web host2")},
		remedy: []step{onHost1(readOutput + "; systemctl restart vipd # a restart of vipd")},
	}},
	{{
		code: condition.ScriptDiffers, cause: []step{onAll("program true"), onHost2("program :"), onHost1("web 'prepare: /etc/vipd/scripts/s'")},
		remedy: []step{onHost1("cat /etc/vipd/scripts/s"), onStandbys("cat >/etc/vipd/scripts/s # Copy the right version")},
	}},
	{{
		code:   condition.AttachInProgress,
		cause:  []step{onAll(provider), onHost1("echo 75 >/var/lib/provider; web 'nodes: [host1], attach: /etc/vipd/scripts/s'")},
		remedy: []step{onHost1("echo 0 >/var/lib/provider # Wait for the provider")},
	}, {
		code: condition.AttachUnverified, cause: []step{onHost1("echo 2 >/var/lib/provider")}, remedy: []step{onHost1(byHand)},
	}, {
		code: condition.AttachFailed, cause: []step{onHost1("echo 1 >/var/lib/provider")}, remedy: []step{onHost1(byHand)},
	}},
}

const (
	removeHost3  = "until `vipctl remove host3`; do sleep .2; done"
	addWitness   = "`vipctl witness`"
	runWitness   = "systemctl stop vipd; rm -rf /srv/witness; mkdir /srv/witness; systemd-run -u witness -E HOME=/srv/witness --working-directory=/srv/witness sh -c \"$(cat)\""
	hostAgain    = "systemctl stop witness; configure ''"
	joinHost3    = "`vipctl join -`"
	forgetsHost3 = "vipctl remove --force host3"
)

var memberSequences = [][]remedyCase{
	{
		{code: condition.NodeFailed, cause: []step{onHost3(cutOff)}, remedy: []step{onHost1(removeHost3)}},
		{code: condition.NodeRemoved, at: 2, cause: []step{onHost3("pass")}, remedy: []step{token, onHost3(joinHost3)}},
		{code: condition.NodeRemoved, at: 2, cause: []step{onHost1(forgetsHost3)}, remedy: []step{onHost3("`vipctl leave`")}},
		{code: condition.TwoVoters, remedy: []step{onHost1(addWitness), onHost3(runWitness)}},
		{
			code: condition.NotInCluster, at: 2,
			cause:  []step{onHost1("vipctl status --wait;" + forgetsHost3), onHost3(hostAgain)},
			remedy: []step{token, onHost3(joinHost3)},
		},
	},
	{{
		code: condition.TwoVoters, cause: []step{onHost3("vipctl leave")},
		remedy: []step{
			{[]int{0, 1}, `n=$(hostname | tr -d host); ip link add cable link eth0 up type macvlan; ip address add 10.1.1.$n/24 dev cable # a cable of their own`},
			{[]int{0, 1}, "n=$(hostname | tr -d host); configure \"`listen`: [192.168.1.1$n, 10.1.1.$n]\""},
			onHost1("until web '`on_quorum_loss: vrrp`'; do sleep .2; done"),
		},
	}, {
		code: condition.NoWitness, remedy: []step{onHost1("web # remove `on_quorum_loss: vrrp`"), onHost1(addWitness), onHost3(runWitness)},
	}, {
		code: condition.NotInCluster, at: 2,
		cause: []step{
			onHost1("until vipctl status | grep host3; do sleep .1; done; vipctl status --wait"),
			{[]int{0, 1}, `configure "listen: 192.168.1.1$(hostname | tr -d host)"; ip link delete cable; rm ` + nodeFile},
			onHost1("until " + forgetsHost3 + "; do sleep .2; done"), onHost3(hostAgain),
		},
		remedy: []step{token, onHost3(joinHost3)},
	}},
	{{
		code: condition.NodeUnfit, cause: []step{onHost3("configure 'witness: true'")}, remedy: []step{onHost3("configure '' # restart vipd")},
	}, {
		code: condition.NodeUnfit, cause: []step{onHost3("configure 'witness: true'")}, remedy: []step{onHost1("`vipctl role host3 witness`")},
	}, {
		code:   condition.WitnessHasSecret,
		remedy: []step{onHost3("`vipctl leave`"), onHost1(addWitness), onHost3(runWitness), onHost1("until vipctl status | grep host3; do sleep .1; done; `vipctl secret rotate`")},
	}, {
		code: condition.NotInCluster, at: 2, cause: []step{onHost1(forgetsHost3), onHost3(hostAgain)}, remedy: []step{token, onHost3(joinHost3)},
	}},
	{{
		code: condition.SecretOutdated, at: 2,
		cause:  []step{onHost3("systemctl stop vipd"), onHost1("vipctl secret rotate --without host3"), onHost3("systemctl start vipd")},
		remedy: []step{token, onHost3(joinHost3)},
	}},
	{{
		code: condition.NoQuorum, cause: []step{onStandbys("systemctl stop vipd")},
		remedy: []step{onHost1("until `vipctl recover` --lost host2 --lost host3; do sleep .2; done; vipctl recover --lost host2 --lost host3 --down-for 10m --yes")},
	}, {
		code: condition.DroppedByRecovery, at: 1, cause: []step{onStandbys("systemctl start vipd")}, remedy: []step{token, onHost2("`vipctl join -`")},
	}, {
		code: condition.DroppedByRecovery, at: 2, remedy: []step{token, onHost3(joinHost3)},
	}},
}
