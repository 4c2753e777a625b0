package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const installPage = "docs/install.md"

// One cluster is installed in each documented way: host1 from the .deb, host2 from the archive, and the witness as a bare program.
func TestLongInstallation(t *testing.T) {
	deb := builtPackage(t)
	s := newScenario(t, debianWithDNF, deb)
	first, second, witness := s.hosts[0], s.hosts[1], s.hosts[2]
	const pack = `../../packaging/archive "$1" "$2/vipd-1.0.0" && tar -C "$2" -czf "$3/vipd-1.0.0-linux-amd64.tar.gz" vipd-1.0.0
		cp "$1"/vipd-*.rpm "$3" && install -D "$1/vipd" "$4/usr/local/bin/vipd"`
	cmd := exec.Command("sh", "-euc", pack, "-", filepath.Dir(deb), t.TempDir(), second.Dir+"/disk", witness.Dir+"/disk")
	cmd.Stderr = os.Stderr
	s.Must(cmd.Run())
	checkout{releaser: &releaser{T: t, dir: t.TempDir()}, dir: "."}.packSystem(second.Dir + "/disk/system.rpm")
	s.each((*host).boot)
	s.each(func(h *host) {
		h.run(removeSources + "; nft flush ruleset; systemctl disable nftables; useradd -m ann")
	})
	page := s.page(installPage)

	s.part("rpm", func() {
		second.run("dnf install -y /system.rpm; " + page.command("dnf install"))
		second.run("env -i PATH=/usr/bin:/bin vipctl --version && /usr/sbin/vipctl --version")
		second.run("dnf remove -y vipd && [ ! -L /usr/bin/vipctl ]")
	})
	s.part("deb and archive", func() {
		first.run(page.command("apt install"))
		first.run("env -i PATH=/usr/bin:/bin vipctl --version && /usr/sbin/vipctl --version")
		second.run(interactiveShell + page.block("packaging/install"))
		second.run("su - ann -c 'vipctl --version'")
		first.run("systemctl enable --now vipd && vipctl init")
		second.input("systemctl enable --now vipd && vipctl join -", first.run("vipctl token"))
	})
	s.part("witness at boot", func() {
		witness.run("echo 'ann ALL=NOPASSWD: ALL' >/etc/sudoers.d/ann")
		witness.input("systemd-run --unit=terminal --uid=ann -E HOME=/home/ann sh -c \"$(cat)\"", first.run("vipctl witness"))
		first.run("until vipctl status | grep 'witness  *alive'; do sleep .1; done; vipctl status --wait")
		first.input("vipctl apply -f -", s.exampleSpecification())
		witness.input("systemctl stop terminal; su - ann -c 'bash -e'", page.block("vipd-witness.service"))
		witness.reboot()
		witness.run("systemctl is-active vipd-witness")
		first.run("until vipctl status | grep 'One node can fail'; do sleep .1; done")
	})
	s.part("needrestart", first.reinstallWithNeedrestart)
}

// Ubuntu lets needrestart restart services after every apt command.
func (h *host) reinstallWithNeedrestart() {
	const pid = "systemctl show -P MainPID vipd"
	before := h.run(pid)
	output := h.run("DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a apt-get install -y --reinstall ./vipd_*.deb 2>&1")
	if h.run(pid) != before || !strings.Contains(output, "vipd.service") {
		h.Errorf("needrestart has restarted the daemon, or has not noticed it:\n%s", output)
	}
	const note = "replaced on host1, but the former version is still running"
	h.hosts[1].expect("vipctl status", regexp.MustCompile(note))
	h.run("vipctl restart-hold 20s && systemctl restart vipd && vipctl status --wait && ! vipctl status | grep '" + note + "'")
}
