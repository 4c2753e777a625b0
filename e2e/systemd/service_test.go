package systemd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// beatUnit records when it runs. It is enabled, restarts at once and has a socket, so systemd has three reasons to start it. Its
// child ignores SIGTERM and would survive a stop. Its start fails unless the host has the address.
const beatUnit = `[Service]
ExecStartPre=/bin/sh -c 'ip -o address | grep -qF 192.168.1.100/'
ExecStart=/bin/bash -c '(trap "" TERM; while :; do echo $INVOCATION_ID $${EPOCHREALTIME/.} >>/beats; read -t .02 <> <(:); done) & wait'
ExecStop=/bin/sh -c 'sleep .2; touch /stopped-cleanly'
KillMode=process
Restart=always
RestartSec=0
[Install]
WantedBy=multi-user.target
`

const beatGroup = `groups:
- {name: web, interface: eth0, addresses: [192.168.1.100/24], service: beat, damping: 0s}
`

// formWithService returns two hosts that may control beatUnit and have no D-Bus daemon, and a witness.
func formWithService(t *testing.T) *scenario {
	s := newScenario(t, debian, builtPackage(t))
	s.each(func(h *host) {
		h.boot()
		h.run("systemctl mask --now dbus.socket dbus systemd-logind; nft flush ruleset; apt install ./vipd_*.deb")
		h.input("cat >/etc/systemd/system/beat.service", beatUnit)
		h.input("cat >/etc/systemd/system/beat.socket", "[Socket]\nListenStream=7\nTriggerLimitBurst=2\n")
		h.input("cat >/etc/vipd/vipd.yaml", "services: [beat]\n")
	})
	s.hosts[2].input("cat >/etc/vipd/vipd.yaml", "witness: true\n")
	s.each(func(h *host) { h.run("systemctl disable nftables; systemctl enable --now vipd; systemctl enable beat") })
	s.Timeout = 40 * time.Second
	first := s.hosts[0]
	first.run("vipctl init")
	for _, h := range s.hosts[1:] {
		h.input("vipctl join -", joinToken.FindString(first.run("vipctl token")))
	}
	first.input("vipctl apply -f -", beatGroup)
	s.Cleanup(s.checkBeats)
	return s
}

// unitRun is one invocation of beatUnit.
type unitRun struct {
	host        string
	first, last int64 // in microseconds
}

// unitRuns returns the runs on all hosts, in the order of their starts.
func (s *scenario) unitRuns() (runs []*unitRun) {
	for _, h := range s.hosts {
		text, _ := os.ReadFile(filepath.Join(h.Dir, "disk/beats"))
		byID := map[string]*unitRun{}
		for line := range strings.Lines(string(text)) {
			var id string
			var at int64
			if _, err := fmt.Sscanf(line, "%s %d\n", &id, &at); err != nil || !strings.HasSuffix(line, "\n") {
				continue // The line is still being written.
			}
			if byID[id] == nil {
				byID[id] = &unitRun{host: h.Name, first: at}
				runs = append(runs, byID[id])
			}
			byID[id].last = at
		}
	}
	slices.SortFunc(runs, func(a, b *unitRun) int { return cmp.Compare(a.first, b.first) })
	return runs
}

func (s *scenario) checkBeats() {
	runs := s.unitRuns()
	for i, run := range runs[min(1, len(runs)):] {
		gap := time.Duration(run.first-runs[i].last) * time.Microsecond
		s.Logf("%s starts the unit %v after %s has last run it", run.host, gap, runs[i].host)
		if gap < 0 && run.host != runs[i].host {
			s.Errorf("the unit has run on %s and %s at once", runs[i].host, run.host)
		}
	}
}

func (h *host) awaitBeat() {
	h.Helper()
	h.run("until systemctl -q is-active beat; do sleep .05; done\n" +
		"n=$(wc -l </beats); until [ $(wc -l </beats) -gt $((n + 2)) ]; do sleep .05; done")
}

// awaitPair waits until both hosts could hold the group, and returns the holder first.
func (s *scenario) awaitPair() (holder, standby *host) {
	s.Helper()
	holder, standby = s.hosts[0], s.hosts[1]
	s.each(func(h *host) { h.run("vipctl status --wait") })
	if !strings.Contains(holder.run("ip address"), "192.168.1.100/") {
		holder, standby = standby, holder
	}
	holder.awaitBeat()
	// drain does not wait for service_failed to end. Until it does, the standby may refuse the group, and the holder would then restart
	// its own unit instead of failing over.
	holder.run("until vipctl drain --dry-run " + holder.Name + " && ! vipctl status | grep service_failed; do sleep .1; done")
	return holder, standby
}

// The unit follows the address, and never runs on two hosts.
func TestService(t *testing.T) {
	s := formWithService(t)
	s.part("systemd refuses it on the standby", func() {
		_, standby := s.awaitPair()
		standby.run("! systemctl start beat && ! systemctl start vipd-lease@beat.service.service && systemctl start beat.socket")
		standby.run("echo >/dev/tcp/127.0.0.1/7; until systemctl is-failed beat.socket; do sleep .1; done; systemctl reset-failed")
		if runs := s.unitRuns(); len(runs) != 1 {
			s.Errorf("the unit has run %d times", len(runs))
		}
	})
	s.part("a planned move stops it cleanly", func() {
		holder, standby := s.awaitPair()
		holder.run("vipctl move web " + standby.Name + " && rm /stopped-cleanly && vipctl move web --auto")
		standby.run("systemctl is-active beat")
	})
	s.part("a restart-hold leaves it running", func() {
		holder, _ := s.awaitPair()
		before := len(s.unitRuns())
		holder.run("vipctl restart-hold 8s && systemctl stop vipd && sleep 1.5 && systemctl start vipd")
		holder.run("while vipctl status | grep restart_hold; do sleep .2; done")
		if s.awaitPair(); len(s.unitRuns()) != before {
			s.Errorf("the unit has started again")
		}
	})
	s.failHolder("the daemon hangs", "systemctl kill --kill-who=main --signal=STOP vipd", "systemctl kill --signal=CONT vipd")
	s.failHolder("all of vipd is killed", "systemctl kill --signal=KILL vipd", "systemctl start vipd")
}

// failHolder runs a command on the holder, waits until the standby runs the unit, and then runs another one.
func (s *scenario) failHolder(name, fail, repair string) {
	s.part(name, func() {
		holder, standby := s.awaitPair()
		holder.run(fail)
		standby.awaitBeat()
		holder.run(repair)
	})
}

func TestLongServiceUnderFaults(t *testing.T) {
	s := formWithService(t)
	s.failHolder("the unit is stopped", "systemctl stop beat", "true")
	s.failHolder("its keeper is killed", "systemctl kill --signal=KILL vipd-lease@beat.service.service", "true")
	s.failHolder("the daemon stops", "rm -f /stopped-cleanly; systemctl stop vipd", "rm /stopped-cleanly && systemctl start vipd")
	s.failHolder("a restart-hold expires", "vipctl restart-hold 5s && systemctl stop vipd", "systemctl start vipd")
	s.part("the daemon restarts at once", func() { // Either host may get the group.
		holder, _ := s.awaitPair()
		holder.run("systemctl kill --signal=KILL vipd; systemctl restart vipd")
	})
	s.failHolder("the node file loses it", ": >/etc/vipd/vipd.yaml; systemctl reload vipd",
		"echo 'services: beat' >/etc/vipd/vipd.yaml; systemctl reload vipd")
	s.part("it fails again and again without a standby", func() {
		holder, standby := s.awaitPair()
		holder.run("vipctl drain " + standby.Name)
		for range 2 {
			holder.run("systemctl stop beat")
			holder.awaitBeat()
		}
		holder.run("! journalctl -u vipd | grep 'failed to start' && vipctl undrain " + standby.Name)
	})
	s.part("the holder is partitioned", func() {
		holder, standby := s.awaitPair()
		s.Must(holder.Cut())
		standby.awaitBeat()
		s.Must(holder.Repair())
	})
	s.part("the holder reboots", func() {
		holder, standby := s.awaitPair()
		holder.run("rm -f /stopped-cleanly")
		holder.reboot()
		standby.awaitBeat()
		holder.run("rm /stopped-cleanly && ! systemctl is-active beat && ! journalctl -u vipd-handover | grep deadline")
	})
	s.part("the holder loses power, and boots with a broken node file", func() {
		holder, standby := s.awaitPair()
		holder.run("echo broken >>/etc/vipd/vipd.yaml")
		holder.powerOff()
		standby.awaitBeat()
		holder.powerOn()
		holder.run("until systemctl is-active multi-user.target; do sleep .1; done; ! systemctl is-active beat")
		holder.run("sed -i /broken/d /etc/vipd/vipd.yaml; systemctl restart vipd")
	})
	s.part("the group is deleted", func() {
		holder, _ := s.awaitPair()
		holder.run("rm -f /stopped-cleanly; vipctl group delete web")
		s.each(func(h *host) {
			h.run("while systemctl cat beat | grep vipd-lease; do sleep .1; done; ! systemctl is-active beat")
		})
		holder.run("ls /stopped-cleanly")
	})
}
