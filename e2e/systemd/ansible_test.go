package systemd

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// playbook runs the guide's playbook on host3.
const playbook = "cd ~/cluster && ansible-playbook -i inventory vipd.yml "

// The guide forms a cluster from bare hosts. The later steps check what its section "Change the cluster" promises.
func TestLongAnsibleGuide(t *testing.T) {
	s := newScenario(t, debianForGuides, builtPackage(t))
	s.Timeout = 10 * time.Minute // Ansible is slow on a busy machine.
	s.each((*host).boot)
	s.prepareForAnsible()
	s.part("guide", s.page("docs/guides/ansible.md").follow)
	s.part("prune", s.pruneWithAnsible)
	s.part("restart", s.restartWithAnsible)
	s.part("quorum", s.refuseRestartWithoutQuorum)
	s.part("limit", s.joinWithAnsible)
}

// prepareForAnsible provides what the guide assumes: open ports, python3-apt, and SSH access from host3.
func (s *scenario) prepareForAnsible() {
	publicKey := s.hosts[2].run(`set -e
		ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
		echo 'StrictHostKeyChecking accept-new' >~/.ssh/config
		cat ~/.ssh/id_ed25519.pub`)
	s.each(func(h *host) {
		h.run(interactiveShell + "nft flush ruleset; apt install -y python3-apt")
		h.input("mkdir -p ~/.ssh && cat >~/.ssh/authorized_keys", publicKey)
	})
}

// A playbook with another address shows the difference, and is applied only with vipd_prune.
func (s *scenario) pruneWithAnsible() {
	member := s.hosts[0]
	control := s.hosts[2]
	const other = `-e '{vipd_specification: {groups: [{name: web, interface: eth0, addresses: [192.168.1.101/24],
		notify: {any: {path: /etc/vipd/scripts/notify, args: [hunter2]}}}]}}' `
	s.each(func(h *host) { h.run("install -D /bin/true /etc/vipd/scripts/notify") })
	report := control.run(playbook + other + "--check --diff")
	if !strings.Contains(report, "- 192.168.1.100/24") || strings.Contains(report, "hunter2") {
		s.Errorf("--check --diff must show the removal, but no password:\n%s", report)
	}
	if report := control.run(playbook + other + "2>&1 || true"); !strings.Contains(report, "vipd_prune=true") {
		s.Errorf("the Ansible role has not refused the removal:\n%s", report)
	}
	member.run("vipctl get | grep 192.168.1.100/24")
	control.run(playbook + other + "-e vipd_prune=true")
	member.run("vipctl get | grep 192.168.1.101/24 && vipctl rollback --prune")
}

// A key of the node file that needs a restart takes effect on all nodes, and the VIP stays where it is.
func (s *scenario) restartWithAnsible() {
	control := s.hosts[2]
	control.run(`echo '    vipd_node_file: {log: {format: json}}' >>~/cluster/vipd.yml`)
	if report := control.run(playbook + "--check"); !strings.Contains(report, "changed=1") {
		s.Errorf("--check does not report the change:\n%s", report)
	}
	s.each(func(h *host) { h.run("! grep json /etc/vipd/vipd.yaml") })

	w := s.watch()
	control.run(playbook)
	s.each(func(h *host) { h.run(`journalctl -u vipd | grep '"msg":"ready"'`) })
	seen := w.Report()
	if changes := seen.Address(virtual).Changes; len(changes) > 0 {
		s.Errorf("the VIP moved: %+v", changes)
	}
}

// With the witness down, the Ansible role refuses to restart a host, and names the variable that overrides that.
func (s *scenario) refuseRestartWithoutQuorum() {
	standby := s.hosts[1]
	control := s.hosts[2]
	const process = "systemctl show -P MainPID vipd"
	before := standby.run(process)
	control.run("systemctl stop vipd && sed -i 's/format: json/format: text/' ~/cluster/vipd.yml")
	report := control.run(playbook + "--limit host2 2>&1 || true")
	if !strings.Contains(report, "set vipd_force=true") || standby.run(process) != before {
		s.Fatalf("the Ansible role has not refused the restart:\n%s", report)
	}

	control.run(playbook + "--limit host2 -e vipd_force=true")
	if standby.run(process) == before {
		s.Error("vipd_force has not restarted the daemon")
	}
	control.run("systemctl start vipd && vipctl status --wait --timeout 1m")
}

// A run that is limited to a new host never creates a second cluster, even if the members are unreachable.
func (s *scenario) joinWithAnsible() {
	member := s.hosts[0]
	newcomer := s.hosts[1]
	control := s.hosts[2]
	newcomer.run("vipctl leave")

	member.run("systemctl stop ssh")
	control.run("rm -rf ~/.ansible/cp") // Ansible's open SSH connections
	if report := control.run(playbook + "--limit host2 2>&1 || true"); !strings.Contains(report, "No response from: host1") {
		s.Errorf("the playbook does not name the unreachable member:\n%s", report)
	}
	newcomer.run("vipctl status | grep not_in_cluster")

	member.run("systemctl start ssh")
	control.run(playbook + "--limit host2")
	member.expect("vipctl status", regexp.MustCompile("One node can fail without an outage"))
}
