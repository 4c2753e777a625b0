package systemd

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestHosts follows three hosts from installation to upgrade. Each part continues from the state of the previous one.
func TestHosts(t *testing.T) {
	s := newScenario(t, debian, builtPackage(t))
	s.each((*host).boot)
	s.part("quick start", s.quickStart)
	s.part("restart of the service", s.restartService)
	s.part("crash", s.crashHolder)
	s.part("reboot", s.rebootHolder)
	s.part("uninstall", s.uninstall)
	s.part("node file", s.formByNodeFile)
	s.part("power cut", s.powerCut)
	s.part("new disk", s.replaceDisk)
	s.part("upgrade", s.upgradeHolder)
}

// example returns the README's example.
func (s *scenario) example() document {
	s.Helper()
	return s.document("README.md", "## Example: nginx on two hosts")
}

// quickStart follows the README's example word for word, including the failover that it suggests.
func (s *scenario) quickStart() {
	s.each(func(h *host) {
		h.openPorts()
		h.inventory = h.run(inventory)
	})
	example := s.example()
	example.follow()
	w := s.watch()
	w.awaitHolder("host1")
	s.each(func(h *host) { h.run(example.command("vipctl doctor")) })

	s.hosts[0].run(example.command("systemctl stop nginx"))
	w.awaitHolder("host2")
	s.hosts[2].expect(example.command("curl http"), regexp.MustCompile("Welcome to nginx"))
	s.hosts[0].run("systemctl start nginx")
	w.awaitHolder("host1")
}

// A restart that systemd was asked for moves nothing, also after systemd has replaced itself.
func (s *scenario) restartService() {
	h := s.hosts[0]
	h.run("vipctl status --wait; systemctl daemon-reexec; sleep 1.5; vipctl events | grep -c ' → ' >/run/moves")
	h.run("systemctl restart nginx; sleep 1.5; vipctl status --wait; vipctl events | grep -c ' → ' | cmp - /run/moves")

	// One that follows a crash does, also without the HTTP check, and a requested one is recognized again afterwards.
	const dropIn = "/run/systemd/system/nginx.service.d"
	h.run("mkdir -p " + dropIn + " && printf '[Service]\\nRestart=always\\nRestartSec=0\\nExecStartPre=/bin/sleep .5' >" + dropIn + "/a.conf")
	failures := "journalctl -u vipd | grep -c 'check=nginx state=failing'"
	h.run("systemctl daemon-reload; n=$(" + failures + "); systemctl kill --signal=KILL nginx\n" +
		"until [ $(" + failures + ") -gt $n ]; do sleep .1; done; until systemctl is-active nginx; do sleep .1; done; sleep .2\n" +
		"n=$(" + failures + "); systemctl restart nginx; sleep .2; [ $(" + failures + ") = $n ]")
	h.run("rm -r " + dropIn + " && systemctl daemon-reload")
}

// Whether or not the helper process dies too, the voters are told. The lease would run out much later.
func (s *scenario) crashHolder() {
	const lease = 4 * time.Second
	holder := s.hosts[0]
	holder.run("vipctl profile --renew 800ms --lease " + lease.String())
	w := s.watch()
	for _, whom := range []string{"main", "all"} {
		w.move(holder) // The HTTP check may still be failing after the slow restart of nginx.
		holder.run("vipctl status --wait && until vipctl status | grep 'One node can fail'; do sleep .1; done")
		before := time.Now()
		holder.run("systemctl kill --signal=KILL --kill-who=" + whom + " vipd")
		w.awaitHolder("host2")
		w.checkDowntime(before, lease/20)
		holder.run("systemctl start vipd && vipctl status --wait")
	}
	holder.run("vipctl move web host1 && vipctl move web --auto && vipctl profile lan")
}

// openPorts opens the cluster's ports in the firewall, now and after a reboot.
func (h *host) openPorts() {
	h.Helper()
	open := h.example().command("nft insert rule")
	_, rule, _ := strings.Cut(open, " input ")
	h.run(open + " && sed -i '/hook input/a " + rule + "' /etc/nftables.conf")
}

// A holder hands its VIPs over before its services stop. It gets them back when they have started again, because it has
// the highest priority. The client's requests fail for no longer than in a planned move.
func (s *scenario) rebootHolder() {
	w := s.watch()
	w.awaitHolder("host1")
	// With this unit, the shutdown continues for a while after nginx has stopped, and the boot before nginx starts.
	s.hosts[0].input("cat >/run/slow.service && cp /run/slow.service /etc/systemd/system && systemctl enable --now slow", `
[Unit]
Before=nginx.service
After=vipd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c '[ -e /run/slow.service ] || sleep 3'
ExecStop=/bin/sleep 2
[Install]
WantedBy=multi-user.target
`)
	before := time.Now()
	checkRequests := s.sendRequests()
	s.hosts[0].reboot()
	w.awaitHolder("host1")
	w.checkDowntime(before, maxPlannedDowntime)
	checkRequests(maxRequestDelay)
	s.hosts[0].run("systemctl disable --now slow && rm /etc/systemd/system/slow.service")
}

// sendRequests sends HTTP requests to the VIP until the returned function is called. That function checks that requests
// never failed for longer than limit. With a limit of 0, it accepts only isolated timeouts, which a busy machine causes.
func (s *scenario) sendRequests() (check func(limit time.Duration)) {
	ctx, stop := context.WithCancel(s.Context())
	var longest time.Duration
	var refusal error // the last failure other than a timeout
	var client sync.WaitGroup
	client.Go(func() {
		var failingSince time.Time
		for ticks := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-ticks {
			err := s.Lab.Client.Do(requestPage)
			if timeout, isNetError := errors.AsType[net.Error](err); err != nil && (!isNetError || !timeout.Timeout()) {
				refusal = err
			}
			switch {
			case err == nil:
				failingSince = time.Time{}
			case failingSince.IsZero():
				failingSince = time.Now()
			default:
				longest = max(longest, time.Since(failingSince))
			}
		}
	})
	return func(limit time.Duration) {
		s.Helper()
		stop()
		client.Wait()
		if longest > limit || (limit == 0 && refusal != nil) {
			s.Errorf("requests failed for %v, want at most %v; the last error other than a timeout: %v", longest, limit, refusal)
		}
	}
}

func requestPage() error {
	const timeout = 200 * time.Millisecond
	conn, err := net.DialTimeout("tcp", virtual.String()+":80", timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}

// inventory lists everything that the package, the daemon and its commands could leave behind on a host.
const inventory = `
find / -xdev -regextype egrep -regex '/(tmp|var/(cache|log|tmp|lib/(apt|dpkg)))' -prune -o -printf '%p %u:%g %m\n' | sort
getent passwd; getent group
nft list tables; ip -o -4 address; ip rule; ip route
systemctl list-units --all --plain --no-legend 'vip*'
grep -r . /proc/sys/net/ipv4/conf /proc/sys/net/ipv6/conf 2>/dev/null | sort`

// A host that leaves hands its VIPs over, and purging the package leaves nothing behind.
func (s *scenario) uninstall() {
	w := s.watch()
	before := time.Now()
	d := s.document(installPage, "## Uninstall")
	h := s.hosts[0]
	h.run(d.command("vipctl leave"))
	w.awaitHolder("host2")
	h.run(d.command("apt remove") + " -y")
	w.awaitHolder("host2")
	w.checkDowntime(before, maxPlannedDowntime)
	s.each(func(h *host) {
		h.run(d.command("apt purge") + " -y")
		if diff := cmp.Diff(strings.Split(h.inventory, "\n"), strings.Split(h.run(inventory), "\n")); diff != "" {
			s.Errorf("%s differs from its state before the installation (-before +after):\n%s", h, diff)
		}
	})
}

// bootstrapSection returns the instructions for forming a cluster from the node file.
func (s *scenario) bootstrapSection() document {
	s.Helper()
	return s.document("docs/operations.md", "## Form a cluster automatically")
}

// Hosts whose node files list the members form a cluster without any command.
func (s *scenario) formByNodeFile() {
	s.each(func(h *host) {
		h.run("apt install ./vipd_*.deb")
		h.writeConfig()
	})
	secret := s.hosts[0].run(s.bootstrapSection().command("vipctl secret new"))
	s.each(func(h *host) { h.join(secret) })
	s.watch().awaitHolder("host1")
	s.awaitVoters()
}

// awaitVoters waits until all three hosts are live voters.
func (s *scenario) awaitVoters() {
	s.Helper()
	s.hosts[1].run("until [ $(vipctl status | grep -c ' voter  *alive ') = 3 ]; do sleep .1; done")
}

// writeConfig writes the node file and the specification from the documentation.
func (h *host) writeConfig() {
	h.Helper()
	h.input("mkdir -p /etc/vipd && cat >/etc/vipd/vips.yaml", h.exampleSpecification())
	h.input("cat >/etc/vipd/vipd.yaml", h.bootstrapSection().block("secret_file"))
}

// exampleSpecification returns the specification that the README applies.
func (s *scenario) exampleSpecification() string {
	_, specification, _ := strings.Cut(s.example().block("vipctl apply"), "<<'YAML'\n")
	specification, _, _ = strings.Cut(specification, "YAML\n")
	return specification
}

// join writes the secret and starts the daemon.
func (h *host) join(secret string) {
	h.Helper()
	h.input("install -m 400 -o vipd /dev/stdin /etc/vipd/secret && systemctl enable --now vipd", secret)
}

// After a power failure, the hosts boot before the switch does. vipd waits for their addresses and then recovers.
func (s *scenario) powerCut() {
	w := s.watch()
	for _, h := range s.hosts {
		h.powerOff()
	}
	s.each(func(h *host) {
		h.unplugged = true
		// The boot does not complete yet, because nginx waits for the network. vipd must start without it.
		h.powerOn()
		h.run("until systemctl is-active vipd; do sleep .1; done; ! ip -4 -o address show dev eth0 | grep .")
	})
	plugged := time.Now()
	for _, h := range s.hosts {
		h.unplugged = false
		s.Must(h.Repair())
	}
	w.awaitHolder("")
	s.Logf("the VIP is served %v after the switch is back", time.Since(plugged).Round(time.Millisecond))
	s.awaitVoters()
}

// move moves the group to a host as soon as the host is eligible.
func (w *watch) move(h *host) {
	w.Helper()
	h.run("until vipctl move web " + h.Name + "; do sleep .1; done")
	w.awaitHolder(h.Name)
}

// A host that is reinstalled with the same files rejoins under its old name. The files may exist before the package.
func (s *scenario) replaceDisk() {
	w := s.watch()
	h := s.hosts[0]
	w.move(h)
	// After the power cut, nginx may still be waiting for the network on the other hosts.
	h.run("until vipctl status | grep 'One node can fail without an outage'; do sleep .1; done")
	before := time.Now()
	h.powerOff()
	s.Must(os.RemoveAll(filepath.Join(h.Dir, "disk")))
	h.writeFiles()
	h.boot()
	h.openPorts()
	h.writeConfig()
	h.run("DEBIAN_FRONTEND=noninteractive apt install ./vipd_*.deb")
	h.join(s.hosts[1].run("cat /etc/vipd/secret"))
	w.move(h)
	w.checkDowntime(before, maxFailoverDowntime)
}

// Upgrading the holder's package asks no questions, although the node file was edited, and does not move the VIP.
func (s *scenario) upgradeHolder() {
	h := s.hosts[0]
	h.run(`set -e
		cp /etc/vipd/vipd.yaml good
		echo 'bonds: [{name: bond0, mode: active-backup, members: [eth7]}]' >>/etc/vipd/vipd.yaml
		! systemctl reload vipd
		systemctl is-active vipd
		systemctl show -P StatusText vipd | grep 'bond0: members: none of these interfaces exists'
		cp good /etc/vipd/vipd.yaml
		echo 'labels: {rack: a}' >>/etc/vipd/vipd.yaml
		systemctl reload vipd`)
	h.run(`set -e
		dpkg-deb -R vipd_*.deb /tmp/new
		rm -f /tmp/new/DEBIAN/conffiles # an empty line, which dpkg-deb refuses
		sed -i 's/^Version: .*/&.later/' /tmp/new/DEBIAN/control
		dpkg-deb -Znone -b /tmp/new vipd_NEW.deb`)
	w := s.watch()
	before := time.Now()
	checkRequests := s.sendRequests()
	steps := s.document("docs/upgrade.md", "## Upgrade or restart").block("apt install")
	h.run("export DEBIAN_FRONTEND=noninteractive; " + steps)
	h.run(`set -e
		dpkg-query -W vipd | grep -q later
		grep -q 'rack: a' /etc/vipd/vipd.yaml
		[ /proc/$(systemctl show -P MainPID vipd)/exe -ef /usr/sbin/vipd ]`)
	w.awaitHolder("host1")
	checkRequests(0)
	if lost := w.Lost(virtual, before); lost > 0 {
		s.Errorf("%d pings were lost, want none", lost)
	}
	if r := w.Report(); len(r.Address(virtual).Changes) > 0 {
		s.Errorf("the VIP moved: %+v", r.Address(virtual).Changes)
	}
}
