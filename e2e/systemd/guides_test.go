package systemd

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// bootForGuide boots three hosts without a firewall. Their apt cache has the packages that the guides install.
func bootForGuide(t *testing.T) *scene {
	s := newScene(t, debianForGuides, builtPackage(t))
	s.Timeout = 10 * time.Minute // Installing PostgreSQL is slow on a busy machine.
	s.each((*host).boot)
	s.each(func(h *host) { h.run("nft flush ruleset") })
	return s
}

// formForGuide returns the cluster that the guides assume: the README's, without nginx and without a specification.
func formForGuide(t *testing.T) *scene {
	s := bootForGuide(t)
	example := s.example().before("Define the VIP")
	example.text = regexp.MustCompile(`apt install -y nginx`).ReplaceAllString(example.text, "apt install -y")
	example.follow()
	return s
}

func TestLongNginxGuide(t *testing.T) {
	formForGuide(t).page("docs/guides/nginx.md").follow()
}

func TestLongHAProxyGuide(t *testing.T) {
	s := formForGuide(t)
	s.hosts[2].run(`set -e
		apt install -y nginx
		ip address add 192.168.1.21/24 dev eth0
		ip address add 192.168.1.22/24 dev eth0`)
	s.page("docs/guides/haproxy.md").follow()
}

// The guide ends by checking that the VIP leads to a primary after a switchover.
func TestLongPatroniGuide(t *testing.T) {
	s := formForGuide(t)
	s.page("docs/guides/patroni.md").follow()
	s.hosts[0].expect("curl -s http://192.168.1.100:8008/primary", regexp.MustCompile(`"timeline": 2`))
}

func TestLongMailGuide(t *testing.T) {
	s := formForGuide(t)
	relay := s.hosts[2]
	relay.run(interactiveShell + `apt install -y postfix
		postconf mydestination=example.net
		systemctl restart postfix`)
	s.each(func(h *host) { h.run("echo " + relay.own + " mail.example.net >>/etc/hosts") })
	s.page("docs/guides/mail.md").follow()
	relay.expect("cat /var/mail/root", regexp.MustCompile("Subject: host2 now holds web"))
}

// host3 is also the control machine. The guide ends with a second run, which must change nothing.
func TestLongAnsibleGuide(t *testing.T) {
	s := bootForGuide(t)
	control := s.hosts[2]
	key := control.run(`set -e
		ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
		echo 'StrictHostKeyChecking accept-new' >~/.ssh/config
		cat ~/.ssh/id_ed25519.pub`)
	s.each(func(h *host) { h.input("mkdir -p ~/.ssh && cat >~/.ssh/authorized_keys", key) })

	role, err := exec.Command("tar", "-C", "../..", "-c", "packaging/ansible").Output()
	s.Must(err)
	control.input("tar -x && mkdir -p bin && cp "+filepath.Base(s.deb)+" bin/", string(role))

	s.page("docs/guides/ansible.md").follow()
	s.watch().answered("host1")
}
