package vrrp

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/probe"
)

// migrator follows docs/migrate-from-keepalived.md while a client uses the address. Its nodes play web1, web2 and web3, and
// start without a cluster. keepalived runs on the first two.
type migrator struct {
	*scenario
	bin    string
	specs  string // vips.yaml
	client *probe.Probe
	pair   []*keepalived
	files  []string // the configurations of pair
}

// tutorial returns the usual keepalived configuration, with extra lines in the instance.
func tutorial(state string, priority int, extra string) string {
	return fmt.Sprintf(`! Configuration File for keepalived
vrrp_instance VI_1 {
    state %s
    interface eth0
    virtual_router_id 51
    priority %d
    advert_int 1
    authentication {
        auth_type PASS
        auth_pass 1111
    }
    virtual_ipaddress {
        10.9.0.50/24 dev eth0 label eth0:0
    }
%s}
`, state, priority, extra)
}

// unicast returns the configuration lines for a single unicast peer. The hosts are given by number.
func unicast(own, other int) string {
	return fmt.Sprintf("    unicast_src_ip 10.9.0.%d\n    unicast_peer {\n        10.9.0.%d\n    }\n", own, other)
}

// startMigration starts a pair of keepalived, of which the first is master, and converts their files.
func startMigration(t *testing.T, files ...string) *migrator {
	t.Helper()
	lab.Require(t)
	need.Tools(t, program)
	m := &migrator{scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 3, Standalone: true})), files: files}
	bin, err := harness.Binaries(m.Wait())
	m.Must(err)
	m.bin = bin
	for i, text := range files {
		m.pair = append(m.pair, &keepalived{scenario: m.scenario, host: m.Nodes[i].Host})
		m.pair[i].start(text)
		if i == 0 {
			// Wait before starting the second, or both may be master for a moment.
			m.pair[i].awaitLog("Entering MASTER STATE", 1)
		}
	}
	m.watchClient()
	m.awaitServedBy(m.Nodes[0])
	m.step("convert", 0, func() {
		m.specs = filepath.Join(m.Nodes[1].Host.Dir, "vips.yaml")
		report := filepath.Join(m.Nodes[1].Host.Dir, "report.txt")
		m.vipctl(m.Nodes[1], "", "import", "--node", "node1="+m.pair[0].path("conf"),
			"--node", "node2="+m.pair[1].path("conf"), "--out", m.specs, "--report", report)
		if text, err := os.ReadFile(report); err != nil || strings.Contains(string(text), "unsupported:") {
			t.Errorf("%v\n%s", err, text)
		}
	})
	return m
}

// vipctl runs vipctl on a node, with stdin as its input.
func (m *migrator) vipctl(n *harness.Node, stdin string, args ...string) string {
	m.Helper()
	cmd := n.Host.Command(m.Wait(), filepath.Join(m.bin, "vipctl"), append([]string{"--socket", n.Socket}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil && args[0] != "status" { // The exit code of status reflects the cluster's health.
		m.Fatalf("vipctl %s on %s: %v\n%s%s", strings.Join(args, " "), n, err, out, stderr.String())
	}
	return string(out)
}

// watchClient starts a client that probes the address until the test ends.
func (m *migrator) watchClient() {
	m.Helper()
	o := m.ProbeOptions(flavours[0].addr())
	o.MaxRate = 2000
	w, err := probe.Start(o)
	m.Must(err)
	m.client = w
	m.Cleanup(func() {
		if _, err := w.Stop(); err != nil {
			m.Errorf("probe: %v", err)
		}
	})
}

// step runs do, and checks that it caused no split brain and no downtime above limit. A limit of 0 allows no lost ping.
func (m *migrator) step(what string, limit time.Duration, do func()) {
	m.Helper()
	at := time.Now()
	do()
	m.Must(m.client.Await(m.Wait(), flavours[0].addr(), ""))
	r := m.client.Report()
	for _, d := range r.SplitBrains() {
		if d.Until.After(at) && d.Until.Sub(d.At) > overlapLimit {
			m.Errorf("%s: split brain between %s and %s for %v", what, d.Hosts[0], d.Hosts[1], d.Until.Sub(d.At))
		}
	}
	if limit == 0 {
		if lost := m.client.Lost(flavours[0].addr(), at); lost > 0 {
			m.Errorf("%s: %d pings were lost, want none", what, lost)
		}
		return
	}
	var longest time.Duration
	for _, outage := range m.client.Outages(flavours[0].addr(), at) {
		longest = max(longest, outage.Duration-outage.Stalled)
	}
	m.Logf("%s: longest outage %v", what, longest.Round(100*time.Microsecond))
	if longest > limit {
		m.Errorf("%s: downtime = %v, want at most %v", what, longest, limit)
	}
}

// awaitServedBy waits until n serves the address.
func (m *migrator) awaitServedBy(n *harness.Node) {
	m.Helper()
	m.Must(m.client.Await(m.Wait(), flavours[0].addr(), n.Host.Name))
}

// The longest downtime or overlap that a step may cause on a busy machine.
const (
	// plannedMoveLimit is for steps that move the address within the cluster.
	plannedMoveLimit = 300 * time.Millisecond
	// resignLimit is the skew time of VRRP version 2 at priority 90, which a clean handover from keepalived takes.
	resignLimit = 166*time.Second/256 + slack
	// overlapLimit is how long a preempting keepalived may serve the address before the cluster has received its advert.
	overlapLimit = 100 * time.Millisecond
)

func (m *migrator) replaceBackup() {
	m.Helper()
	web2 := m.Nodes[1]
	m.step("replace the backup", 0, func() {
		m.pair[1].stop()
		m.vipctl(web2, "", "init")
		m.vipctl(web2, "", "apply", "-f", m.specs)
		m.awaitKeepalivedMaster()
	})
}

// awaitKeepalivedMaster waits until the cluster reports web1 as the master.
func (m *migrator) awaitKeepalivedMaster() {
	m.Helper()
	m.Await("the status shows BACKUP", func(context.Context) error {
		if text := m.vipctl(m.Nodes[1], "", "status"); !strings.Contains(text, "BACKUP; the master is 10.9.0.1") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
}

// join joins a node to the cluster of web2.
func (m *migrator) join(n *harness.Node) {
	m.Helper()
	m.vipctl(n, m.vipctl(m.Nodes[1], "", "token"), "join", "-")
}

func (m *migrator) addThird() {
	m.Helper()
	m.step("add the third host", 0, func() { m.join(m.Nodes[2]) })
}

func (m *migrator) replaceMaster() {
	m.Helper()
	m.step("replace the master", resignLimit, func() {
		m.pair[0].stop()
		m.Must(m.client.Await(m.Wait(), flavours[0].addr(), ""))
		m.join(m.Nodes[0])
		m.awaitServedBy(m.Nodes[0])
	})
}

func (m *migrator) disableVRRP() {
	m.Helper()
	web3 := m.Nodes[2]
	m.step("disable VRRP", 0, func() {
		var kept []string
		for line := range strings.Lines(m.vipctl(web3, "", "get")) {
			if !strings.HasPrefix(line, "  vrrp:") {
				kept = append(kept, line)
			}
		}
		m.vipctl(web3, strings.Join(kept, ""), "apply", "-f", "-")
	})
	m.awaitServedBy(m.Nodes[0])
	if text := m.vipctl(web3, "", "status"); strings.Contains(text, "vrrp") {
		m.Errorf("the status still mentions VRRP:\n%s", text)
	}
}

// forgetKeepalived tries to add the first host while keepalived still runs there.
func (m *migrator) forgetKeepalived() {
	m.Helper()
	m.step("forget to stop keepalived", 0, func() {
		web1 := m.Nodes[0]
		token := strings.TrimSpace(m.vipctl(m.Nodes[1], "", "token"))
		if _, err := api.Call(m.Wait(), web1.Client, api.JoinRequest{Token: token}); err == nil ||
			!strings.Contains(err.Error(), "disable --now keepalived") {
			m.Errorf("join on %s while keepalived runs = %v, want a refusal", web1, err)
		}
	})
}

// A keepalived with the owner's priority of 255 keeps the address until it stops. The third host joins last.
func TestLongMigrationFromOwner(t *testing.T) {
	t.Parallel()
	m := startMigration(t, tutorial("MASTER", 255, ""), tutorial("BACKUP", 90, ""))
	m.replaceBackup()
	m.replaceMaster()
	m.addThird()
	m.disableVRRP()
}

// With unicast, keepalived sends no adverts to web3. web3 must stay ineligible until web1 has joined, even if web2 fails.
func TestLongUnicastMigration(t *testing.T) {
	t.Parallel()
	m := startMigration(t, tutorial("MASTER", 100, unicast(1, 2)), tutorial("BACKUP", 90, unicast(2, 1)))
	web1 := m.Nodes[0]
	web2 := m.Nodes[1]
	web3 := m.Nodes[2]
	m.replaceBackup()
	m.addThird()
	m.step("drain web2, and undrain it", 0, func() {
		m.vipctl(web2, "", "drain", "node2", "--force")
		m.Must(m.AwaitGroup(m.Wait(), "VI_1", "is left to keepalived",
			func(g api.GroupStatus) bool { return g.Holder == "" }))
		time.Sleep(5 * time.Second) // A router that receives no adverts would be master by now.
		m.awaitServedBy(web1)
		m.vipctl(web2, "", "undrain", "node2")
		m.awaitKeepalivedMaster()
	})
	m.replaceMaster()
	m.step("drain web1 and web2", plannedMoveLimit, func() {
		m.vipctl(web1, "", "drain", "node1")
		m.awaitServedBy(web2)
		m.vipctl(web2, "", "drain", "node2")
		m.awaitServedBy(web3)
		m.vipctl(web2, "", "undrain", "node2")
		m.vipctl(web1, "", "undrain", "node1")
		m.awaitServedBy(web1)
	})
	m.disableVRRP()
}
