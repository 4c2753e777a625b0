package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Three hosts from their first day on. Each part continues with what the previous one left.
func TestHosts(t *testing.T) {
	s := install(t)
	s.each((*host).boot)
	s.part("quick start", s.quickStart)
	s.part("reboot", s.rebootHolder)
	s.part("uninstall", s.uninstall)
	s.part("node file", s.foundByNodeFile)
	s.part("power cut", s.powerCut)
	s.part("new disk", s.replaceDisk)
	s.part("upgrade", s.upgradeHolder)
}

// quickStart does what the README says, word for word.
func (s *scene) quickStart() {
	d := s.document("README.md", "## Three hosts in five minutes")
	s.each(func(h *host) {
		h.openPorts()
		h.found = h.run(inventory)
		h.run(d.command("apt install"))
		h.run(d.block("systemctl enable"))
	})
	got := s.found(d)
	if want := d.like(d.block("host1 leads"), "31e11d7529fe8dd4", "1.0.0", "5s"); !want.MatchString(got) {
		s.Errorf("`vipctl status` prints what the README does not show:\n%s\nwant: %s", got, want)
	}
	s.watch().answered("host1")
	s.each(func(h *host) { h.run("vipctl doctor") })
}

// found founds a cluster of all hosts as a document says, and returns what the last command prints.
func (s *scene) found(d document) string {
	s.Helper()
	lines := strings.Fields(s.hosts[0].run(d.block("vipctl init")))
	for _, h := range s.hosts[1:] {
		h.input(d.block("vipctl join"), lines[len(lines)-1])
	}
	return s.hosts[0].run(d.block("vipctl apply"))
}

// openPorts opens the cluster's ports in the firewall, now and after a reboot.
func (h *host) openPorts() {
	h.Helper()
	open := h.document("README.md", "## Three hosts in five minutes").command("nft insert rule")
	_, rule, _ := strings.Cut(open, " input ")
	h.run(open + " && sed -i '/hook input/a " + rule + "' /etc/nftables.conf")
}

// A holder hands its addresses over before it reboots, and gets them back afterwards, because it is preferred.
func (s *scene) rebootHolder() {
	w := s.watch()
	w.answered("host1")
	before := time.Now()
	s.hosts[0].reboot()
	w.answered("host1")
	w.shorter(before, plannedLimit)
}

// inventory lists what a package, a daemon and its commands can leave on a host.
const inventory = `
find / -xdev -regextype egrep -regex '/(tmp|var/(cache|log|tmp|lib/(apt|dpkg)))' -prune -o -printf '%p %u:%g %m\n' | sort
getent passwd; getent group
nft list tables; ip -o -4 address; ip rule; ip route
systemctl list-units --all --plain --no-legend 'vip*'
grep -r . /proc/sys/net/ipv4/conf /proc/sys/net/ipv6/conf 2>/dev/null | sort`

// A host that leaves hands its addresses over. Purging the package leaves nothing on it.
func (s *scene) uninstall() {
	w := s.watch()
	before := time.Now()
	d := s.document("docs/operations.md", "## Uninstall")
	h := s.hosts[0]
	h.run(d.command("vipctl leave"))
	w.answered("host2")
	h.run(d.command("apt remove") + " -y")
	w.answered("host2")
	w.shorter(before, plannedLimit)
	s.each(func(h *host) {
		h.run(d.command("apt purge") + " -y")
		if diff := cmp.Diff(strings.Split(h.found, "\n"), strings.Split(h.run(inventory), "\n")); diff != "" {
			s.Errorf("%s is not as it was before the installation (-was +is):\n%s", h, diff)
		}
	})
}

// Hosts that get the files of "Without a prompt" found a cluster by themselves.
func (s *scene) foundByNodeFile() {
	s.each(func(h *host) {
		h.run("apt install ./vipd_*.deb")
		h.describe()
	})
	secret := s.hosts[0].run(s.document("README.md", "### Without a prompt").command("vipctl secret new"))
	s.each(func(h *host) { h.join(secret) })
	s.watch().answered("host1")
	s.allVote()
}

// allVote waits until the cluster survives the loss of any host.
func (s *scene) allVote() {
	s.Helper()
	s.hosts[1].run("until [ $(vipctl status | grep -c ' voter  *alive ') = 3 ]; do sleep .1; done")
}

// describe writes the node file and the specification that the README shows.
func (h *host) describe() {
	h.Helper()
	_, specification, _ := strings.Cut(h.document("README.md", "## Three hosts in five minutes").block("vipctl apply"), "<<'YAML'\n")
	specification, _, _ = strings.Cut(specification, "YAML\n")
	h.input("mkdir -p /etc/vipd && cat >/etc/vipd/vips.yaml", specification)
	h.input("cat >/etc/vipd/vipd.yaml", h.document("README.md", "### Without a prompt").block("secret_file"))
}

// join writes the secret and starts the daemon.
func (h *host) join(secret string) {
	h.Helper()
	h.input("install -m 400 -o vipd /dev/stdin /etc/vipd/secret && systemctl enable --now vipd", secret)
}

// After a power cut the hosts are faster than the switch. They have no addresses yet, and wait for them.
func (s *scene) powerCut() {
	w := s.watch()
	for _, h := range s.hosts {
		h.powerOff()
	}
	s.each(func(h *host) {
		h.unplugged = true
		h.boot()
		h.run("systemctl is-active vipd && ! ip -4 -o address show dev eth0 | grep .")
	})
	plugged := time.Now()
	for _, h := range s.hosts {
		h.unplugged = false
		s.Must(h.Repair())
	}
	w.answered("")
	s.Logf("the address answers %v after the switch is back", time.Since(plugged).Round(time.Millisecond))
	s.allVote()
}

// move moves the group to a host, as soon as that is possible. One that lost the group twice does not get it back by itself at once.
func (w *watch) move(h *host) {
	w.Helper()
	h.run("until vipctl move web " + h.Name + "; do sleep .1; done")
	w.answered(h.Name)
}

// A host that gets a new disk, and the same files, takes its former place. The files may be there before the package.
func (s *scene) replaceDisk() {
	w := s.watch()
	h := s.hosts[0]
	w.move(h)
	before := time.Now()
	h.powerOff()
	s.Must(os.RemoveAll(filepath.Join(h.Dir, "disk")))
	h.files()
	h.boot()
	h.openPorts()
	h.describe()
	h.run("DEBIAN_FRONTEND=noninteractive apt install ./vipd_*.deb")
	h.join(s.hosts[1].run("cat /etc/vipd/secret"))
	w.move(h)
	w.shorter(before, failoverLimit)
}

// A later package replaces the holder's without a question, although the node file was edited. The address stays there.
func (s *scene) upgradeHolder() {
	h := s.hosts[0]
	h.run(`set -e
		cp /etc/vipd/vipd.yaml good
		echo 'bonds: [{name: bond0, mode: active-backup, members: [eth7]}]' >>/etc/vipd/vipd.yaml
		! systemctl reload vipd
		systemctl is-active vipd
		systemctl show -P StatusText vipd | grep 'bond0: members: none of them exists'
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
	h.run("export DEBIAN_FRONTEND=noninteractive; " + s.document("docs/operations.md", "## Upgrade or restart").block("apt install"))
	h.run(`set -e
		dpkg-query -W vipd | grep -q later
		grep -q 'rack: a' /etc/vipd/vipd.yaml
		[ /proc/$(systemctl show -P MainPID vipd)/exe -ef /usr/sbin/vipd ]`)
	w.answered("host1")
	w.shorter(before, plannedLimit)
	if r := w.Report(); len(r.Address(virtual).Changes) > 0 {
		s.Errorf("the address moved: %+v", r.Address(virtual).Changes)
	}
}
