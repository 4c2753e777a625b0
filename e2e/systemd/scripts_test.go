package systemd

import "testing"

// takeover is a typical notify script of a storage pair. It mounts the data and then starts the service.
const takeover = `#!/bin/sh -e
mount -t tmpfs data /data
touch /data/mounted /root/"$VIPD_GROUP"
systemctl start --no-block demo
sleep 1001 &
`

// stuck is a script that never ends, and has a child that ignores SIGTERM.
const stuck = `#!/bin/sh
(trap '' TERM; exec sleep 1002) &
wait
`

const stuckGroup = `groups:
- {name: web, interface: eth0, addresses: [192.168.1.100/24], prepare: {path: /etc/vipd/scripts/stuck, timeout: 1h}}
`

// Hooks that run as root have the same freedom as under keepalived, because they run outside the daemon's sandbox. They
// need no D-Bus daemon. The status shows the output of a hook that fails.
func TestScriptsAsRoot(t *testing.T) {
	s := newScenario(t, debian, builtPackage(t))
	h := s.hosts[0]
	s.hosts = s.hosts[:1]
	h.boot()
	h.run("systemctl mask --now dbus.socket dbus systemd-logind")
	h.run("mkdir -p /data /etc/vipd/scripts && apt install ./vipd_*.deb")
	h.input("cat >/etc/vipd/vipd.yaml", "script_user: root\n")
	h.input("cat >/etc/systemd/system/demo.service",
		"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=test -e /data/mounted\n")
	h.input("install /dev/stdin /etc/vipd/scripts/up", takeover)
	h.run("systemctl daemon-reload && systemctl start vipd && vipctl init")
	h.input("vipctl apply -f -", `groups:
- {name: web, interface: eth0, addresses: [192.168.1.100/24], notify: {master: /etc/vipd/scripts/up}}
`)
	h.run("until systemctl is-active demo; do sleep .1; done; mountpoint /data && ls /root/web")
	h.run("until journalctl -u vipd | grep -q 'notify script succeeded'; do sleep .1; done")
	h.run(isRunning("1001")) // a server that a script has started outlives it

	h.input("install /dev/stdin /etc/vipd/scripts/up", "#!/bin/sh\necho no disk >&2; exit 3\n")
	h.run("vipctl drain --force host1 && vipctl undrain host1 && until vipctl status | grep 'no disk'; do sleep .1; done")

	h.testRootChecks()

	// A release script runs at a reboot too, although systemd refuses to start ordinary units then.
	h.input("install /dev/stdin /etc/vipd/scripts/down", "#!/bin/sh\ntouch /root/released\n")
	h.input("vipctl apply --force -f -", `groups:
- {name: web, interface: eth0, addresses: [192.168.1.100/24], release: {path: /etc/vipd/scripts/down}}
`)
	h.run("systemctl enable vipd && vipctl status --wait && rm -f /root/released")
	h.reboot()
	h.run("ls /root/released && vipctl status --wait")

	// A prepare script and its child are killed when the node loses the group.
	h.input("install /dev/stdin /etc/vipd/scripts/stuck", stuck)
	h.run("vipctl drain --force host1")
	h.input("vipctl apply --force -f -", stuckGroup)
	h.run("vipctl undrain host1; until " + isRunning("1002") + "; do sleep .1; done")
	h.run("vipctl group delete web; while " + isRunning("1002") + "; do sleep .1; done")

	// They are also killed if the daemon hangs, and if systemd kills all its processes.
	const killedWithin = 2 * maxFailoverDowntime // The polling shell has no real-time priority.
	h.run("vipctl drain --force host1")
	h.input("vipctl apply --force -f -", stuckGroup)
	h.run("vipctl undrain host1")
	for _, kill := range []string{"--kill-who=main --signal=STOP", "--signal=KILL"} {
		h.run("until " + isRunning("1002") + "; do sleep .1; done")
		h.run("systemctl kill " + kill + " vipd")
		h.runWithin(killedWithin, "while "+isRunning("1002")+"; do sleep .1; done")
		h.run("systemctl kill --signal=CONT vipd || true")
	}
}

// isRunning returns a shell command that succeeds if some process sleeps for the given number of seconds.
func isRunning(seconds string) string {
	return `grep -qsaP '^sleep\x00` + seconds + `\x00' /proc/[0-9]*/cmdline`
}

// replicaCheck fails by hand, because only another user may enter the directory with the marker. It also needs root's home.
const replicaCheck = "#!/bin/sh\n[ -e ~/.marker ] && ! [ -e /srv/db/standby.signal ]\n"

// testRootChecks tests that a check which runs as root gives the same answer as in root's shell, and that a unit check follows its unit.
func (h *host) testRootChecks() {
	h.run("touch /root/.marker; install -d -m 700 -o nobody /srv/db; touch /srv/db/standby.signal")
	h.input("install -m 700 /dev/stdin /etc/vipd/scripts/primary", replicaCheck)
	h.input("vipctl apply --force -f -", `groups:
- {name: web, interface: eth0, addresses: [192.168.1.100/24], checks: [primary, demo]}
checks: [{name: primary, script: /etc/vipd/scripts/primary}, {name: demo, unit: demo, about: role}]
`)
	const hasAddress = "ip -o address | grep -qF 192.168.1.100/"
	h.run("systemctl start demo; until vipctl checks | grep 'primary.*failing'; do sleep .1; done; while " + hasAddress + "; do sleep .1; done")
	h.run("rm /srv/db/standby.signal; until " + hasAddress + "; do sleep .1; done")
	h.run("systemctl stop demo; while " + hasAddress + "; do sleep .1; done; vipctl checks | grep 'demo.service is inactive'")
}
