package systemd

import (
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/e2e/lab"
	"vipd/e2e/need"
)

// A release can be installed, upgraded and removed from a repository. Two hosts use apt, and the third uses dnf.
func TestLongRelease(t *testing.T) {
	lab.Require(t)
	need.Tools(t, "make", "git")
	r := newReleaser(t)
	current := r.checkout("HEAD")
	current.make("release", "VERSION="+firstVersion)
	current.checkReproducible()
	previous, version := r.previous(current)
	previous.publish("vipd-old")
	previous.checkImmutable()

	s := newScenario(t, debianWithDNF, "")
	s.serve(r.repository)
	current.packSystem(filepath.Join(s.hosts[2].Dir, "disk/system.rpm"))
	s.each((*host).boot)
	s.part("install", s.installRelease)
	current.releaseNext()
	current.publish("vipd-old vipd-new")
	s.part("upgrade", s.upgradeRelease)
	s.part("downgrade", func() { s.downgrade(version) })
	current.publish("vipd-new")
	s.part("new key", func() { s.each(func(h *host) { h.run(h.packages().refresh) }) })
	s.part("image", func() { s.runImage(current) })
	s.part("purge", s.purge)
}

// serve serves a directory to the hosts, from their gateway.
func (s *scenario) serve(dir string) {
	s.Helper()
	var l net.Listener
	s.Must(s.Lab.Client.Do(func() (err error) {
		l, err = net.Listen("tcp", strings.TrimPrefix(repositoryURL, "http://"))
		return err
	}))
	server := &http.Server{Handler: http.FileServer(http.Dir(dir)), ReadHeaderTimeout: waitTimeout}
	go func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.Errorf("serve the repository: %v", err)
		}
	}()
	s.Cleanup(func() { server.Close() })
}

// packageManager holds the commands of a host's package manager.
type packageManager struct{ refresh, upgrade, downgrade, purge string }

var (
	apt = packageManager{
		refresh:   "apt-get update --error-on=any",
		upgrade:   "apt-get update --error-on=any && apt-get upgrade -y",
		downgrade: "apt-get install -y --allow-downgrades vipd=",
		purge:     "apt-get purge -y vipd vipd-archive-keyring",
	}
	dnf = packageManager{
		refresh:   "dnf makecache -y --refresh",
		upgrade:   "dnf upgrade -y --refresh",
		downgrade: "dnf downgrade -y vipd-",
		purge:     "dnf remove -y vipd vipd-archive-keyring",
	}
)

func (h *host) packages() packageManager {
	if h == h.hosts[2] {
		return dnf
	}
	return apt
}

// The hosts run Debian and cannot reach its repositories. To imitate an RPM system, one host loses apt and gets a package
// that provides vipd's dependencies.
const (
	removeSources = `rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/99mmdebstrap`
	replaceApt    = `mv /usr/bin/apt-get /usr/bin/apt-get.away; dnf install -y /system.rpm`
)

// installRelease installs vipd from the repository, as documented, and forms a cluster.
func (s *scenario) installRelease() {
	s.hosts[2].run(replaceApt)
	s.each(func(h *host) {
		h.run(removeSources)
		h.openPorts()
		h.inventory = h.run(inventory)
		h.run("export REPOSITORY=" + repositoryURL + "\n" + s.page(installPage).block("install.sh"))
		h.run("systemctl enable --now vipd")
	})
	s.hosts[0].run("vipctl init")
	for _, h := range s.hosts[1:] {
		h.input("vipctl join -", s.hosts[0].run("vipctl token"))
	}
	s.hosts[0].input("vipctl apply -f -", s.exampleSpecification())
	s.hosts[0].expect("vipctl status", regexp.MustCompile("^OK: web is served by host1"))
	s.watch().awaitHolder("host1")
	s.awaitVoters()
}

// upgradeRelease upgrades one host after another, as the documentation says. The address stays where it is.
func (s *scenario) upgradeRelease() {
	w := s.watch()
	before := time.Now()
	steps := s.document("docs/upgrade.md", "## Upgrade or restart").block("restart-hold")
	for _, h := range s.hosts {
		h.run(strings.Replace(steps, "apt install ./vipd_NEW.deb", h.packages().upgrade, 1))
		h.run("vipctl status | grep -E '^" + h.Name + " .* " + newerVersion + " '")
	}
	w.awaitHolder("host1")
	if lost := w.Lost(virtual, before); lost > 0 {
		s.Errorf("%d pings were lost, want none", lost)
	}
	if r := w.Report(); len(r.Address(virtual).Changes) > 0 {
		s.Errorf("the VIP moved: %+v", r.Address(virtual).Changes)
	}
}

// downgrade reinstalls the previous version, which cannot read the cluster's current log. The daemon must say so and exit
// without losing data.
func (s *scenario) downgrade(version string) {
	w := s.watch()
	s.hosts[0].run("until vipctl events | grep 'all nodes support command version'; do sleep .1; done")
	for _, h := range s.hosts[1:] {
		h.run(h.packages().downgrade + version)
		h.run(`systemctl restart vipd
			until systemctl is-failed vipd; do sleep .1; done
			journalctl -u vipd | grep 'this vipd is too old for its cluster'`)
		w.awaitHolder("host1")
		h.run(h.packages().upgrade + " && systemctl start vipd")
		s.awaitVoters()
	}
}

// container runs the image in $1 as a container engine would: as PID 1, in its own root file system, and with the
// capabilities in $2 plus the one that chroot needs.
const container = `
cd "$1"
mkdir -p proc sys dev
mount -t proc proc proc
mount --rbind /sys sys
mount -t tmpfs dev dev
mknod -m 666 dev/null c 1 3
hostname "$3"
exec setpriv --bounding-set "-all,+sys_chroot$2" --inh-caps -all chroot . /usr/sbin/vipd $4`

// runImage unpacks the image and starts it on additional hosts, where it joins the cluster as a member and as a witness.
func (s *scenario) runImage(c checkout) {
	s.each(func(h *host) { h.run("nft insert rule inet filter input ip saddr 192.168.1.14-192.168.1.15 accept") })
	for _, run := range []struct{ name, address, capabilities, args string }{
		{"member", "192.168.1.14/24", ",+net_admin,+net_raw", ""},
		{"witness", "192.168.1.15/24", "", "--witness"},
	} {
		h, err := s.Lab.AddHost(run.name)
		s.Must(err)
		for _, args := range []string{"address add " + run.address + " dev eth0", "route replace default via " + gateway} {
			s.Must(h.Command(s.Context(), "ip", strings.Fields(args)...).Run())
		}
		root := filepath.Join(h.Dir, "root")
		c.unpackImage(root)
		token := strings.Fields(s.hosts[0].run("vipctl token"))
		_, err = h.Start(lab.Spec{
			Name: "vipd", Path: "unshare",
			Args: []string{
				"--uts", "--mount", "sh", "-euc", container, "-", root, run.capabilities, run.name, run.args,
			},
			Env: []string{"VIPD_TOKEN=" + token[len(token)-1]}, Init: true,
		})
		s.Must(err)
		s.hosts[0].run("until vipctl status | grep -E '^" + run.name + " .* alive '; do sleep .1; done")
	}
}

// purge removes the packages. apt must leave nothing behind. dnf keeps the configuration, data and users by convention.
func (s *scenario) purge() {
	s.each(func(h *host) {
		h.run(h.packages().purge)
		if h.packages() == dnf {
			h.run("! ls /usr/sbin/vipd /usr/lib/systemd/system/vipd.service /etc/yum.repos.d/vipd.repo")
			return
		}
		if diff := cmp.Diff(strings.Split(h.inventory, "\n"), strings.Split(h.run(inventory), "\n")); diff != "" {
			s.Errorf("%s differs from its state before the installation (-before +after):\n%s", h, diff)
		}
	})
}
