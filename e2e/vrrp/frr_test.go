package vrrp

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

const frrPrograms = "/usr/lib/frr/"

// frr is FRR's vrrpd on a host, with the zebra that it needs.
type frr struct {
	*scenario
	host         *lab.Host
	starts       int
	dir          string
	zebra, vrrpd *lab.Process
}

// prepare creates the virtual MAC interface that FRR expects. A backup keeps the addresses and only drops the carrier,
// so the host must not reply to ARP for them on other interfaces.
func (r *frr) prepare(f flavour) {
	r.Helper()
	family := 1
	if f.addr().Is6() {
		family = 2
	}
	r.Must(r.host.Command(r.Context(), "sysctl", "-q", "net.ipv4.conf.all.arp_ignore=1").Run())
	r.ipOn(r.host, "link", "add", "vrrp", "link", "eth0", "address", fmt.Sprintf("00:00:5e:00:%02x:33", family),
		"type", "macvlan", "mode", "bridge")
	r.ipOn(r.host, "link", "set", "vrrp", "addrgenmode", "random")
	r.ipOn(r.host, "link", "set", "vrrp", "up")
	r.ipOn(r.host, "link", "set", "vrrp", "protodown", "on")
	r.ipOn(r.host, "address", "add", f.address, "dev", "vrrp")
}

// start runs vrrpd with a priority and waits until it is a backup.
func (r *frr) start(f flavour, priority int) {
	r.Helper()
	r.starts++
	r.dir = filepath.Join(r.host.Dir, fmt.Sprintf("frr-%d", r.starts))
	// FRR drops its privileges, so its own user needs access to the directory.
	r.Must(errors.Join(os.Mkdir(r.dir, 0o755), os.Chmod(r.dir, 0o777), os.Chmod(filepath.Dir(r.host.Dir), 0o711)))
	family := "ip"
	if f.addr().Is6() {
		family = "ipv6"
	}
	config := fmt.Sprintf("interface eth0\n vrrp 51 version %d\n vrrp 51 priority %d\n vrrp 51 "+
		"advertisement-interval %d\n vrrp 51 %s %s\n",
		f.section.Version, priority, f.section.AdvertInt.Milliseconds(), family, f.addr())
	r.zebra = r.run("zebra", "")
	r.Await("zebra listens", func(context.Context) error { _, err := os.Stat(filepath.Join(r.dir, "zserv")); return err })
	r.vrrpd = r.run("vrrpd", config)
	r.awaitEntered("Backup", 1)
}

func (r *frr) run(name, config string) *lab.Process {
	r.Helper()
	file := filepath.Join(r.dir, name)
	r.Must(os.WriteFile(file+".conf", []byte(config), 0o644))
	p, err := r.host.Start(lab.Spec{Name: fmt.Sprintf("%s-%d", name, r.starts), Path: frrPrograms + name, Args: []string{
		"--log", "stdout", "-f", file + ".conf", "-i", file + ".pid", "-z", filepath.Join(r.dir,
			"zserv"), "--vty_socket", r.dir, "-P", "0"}})
	r.Must(err)
	// FRR has a fixed place for its log buffers, and leaves them there when it is killed.
	r.Cleanup(func() { os.RemoveAll(fmt.Sprintf("/var/tmp/frr/%s.%d", name, p.Pid)) })
	return p
}

// transitions counts vrrpd's transitions to a state.
func (r *frr) transitions(to string) int { return strings.Count(r.vrrpd.Log(1<<20), "-> "+to) }

func (r *frr) awaitEntered(state string, times int) {
	r.Helper()
	r.Await("FRR is "+state, func(context.Context) error {
		if r.transitions(state) < times {
			return errors.New(r.vrrpd.Log(4 << 10))
		}
		return nil
	})
}

// A cluster and FRR take over from each other in the protocol's time, and FRR does not notice a failover in the cluster.
func TestLongSharesWithFRR(t *testing.T) {
	t.Parallel()
	need.Tools(t, frrPrograms+"vrrpd")
	for _, f := range []flavour{
		{name: "version 2", section: state.VRRP{Version: 2, AdvertInt: time.Second}, address: "10.9.0.50/24"},
		{
			name: "version 3", section: state.VRRP{Version: 3, AdvertInt: 500 * time.Millisecond, VirtualMAC: true},
			address: "10.9.0.50/24",
		},
		{name: "IPv6", section: state.VRRP{Version: 3, AdvertInt: 500 * time.Millisecond}, address: "fd09::50:1/64"},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			s := formCluster(t, 3)
			r := &frr{scenario: s, host: s.peer.host}
			r.prepare(f)
			r.start(f, 200)
			r.awaitEntered("Master", 1)
			s.apply(group(f.section, f.address))
			s.awaitRouter("receives FRR's adverts", func(v api.VRRPStatus) bool {
				return v.State == "BACKUP" && v.Received > 0
			})

			t.Log("FRR is killed")
			at := time.Now()
			s.Must(errors.Join(r.host.Cut(), r.vrrpd.Kill(), r.zebra.Kill()))
			s.awaitState("MASTER")
			if took := time.Since(at); took > f.masterDownInterval(100)+slack {
				t.Errorf("the cluster took over after %v", took)
			}
			s.ipOn(r.host, "link", "set", "vrrp", "protodown", "on")
			s.Must(r.host.Repair())

			t.Log("FRR with a lower priority does not notice a failover in the cluster")
			r.start(f, 50)
			n := s.holder()
			s.Must(n.Kill())
			time.Sleep(f.masterDownInterval(50))
			if r.transitions("Master") > 0 {
				t.Error("FRR became master")
			}

			t.Log("quorum is lost")
			at = time.Now()
			last := s.holder()
			for _, other := range s.Except(last) {
				s.Must(other.Kill())
			}
			r.awaitEntered("Master", 1)
			// A master that loses its quorum sends priority 0 only if its interval is at least a lease.
			wait := f.section.AdvertInt
			if f.section.AdvertInt < state.LAN.Lease {
				wait = f.masterDownInterval(50)
			}
			if took := time.Since(at); took > state.LAN.Lease+wait+slack {
				t.Errorf("FRR took over after %v", took)
			}
		})
	}
}
