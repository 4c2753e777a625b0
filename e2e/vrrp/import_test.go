package vrrp

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// tutorialFile copies a file of the usual keepalived tutorial to dir, adapted to the lab's interface and subnet.
func tutorialFile(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../cmd/vipctl/importer/testdata/tutorial/" + name)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, name)
	moved := strings.NewReplacer("bond0", "eth0", "192.168.1.100", "10.9.0.50").Replace(string(text))
	if err := os.WriteFile(file, []byte(moved), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// service stands in for nginx in a node's PID namespace.
type service struct {
	*migrator
	node    *harness.Node
	program string
	process *lab.Process
}

// services starts a service on each node.
func (m *migrator) services() (list []*service) {
	m.Helper()
	path, err := exec.LookPath("sleep")
	m.Must(err)
	program, err := os.ReadFile(path)
	m.Must(err)
	file := filepath.Join(m.TempDir(), "nginx")
	m.Must(os.WriteFile(file, program, 0o755))
	for _, n := range m.Nodes {
		s := &service{migrator: m, node: n, program: file}
		s.start()
		list = append(list, s)
	}
	return list
}

func (s *service) start() {
	s.Helper()
	nsenter, err := exec.LookPath("nsenter")
	s.Must(err)
	daemon := s.childOf(s.node.Process().Pid)
	s.process, err = s.node.Host.Start(lab.Spec{
		Name: "nginx", Path: nsenter, Args: []string{"--target", fmt.Sprint(daemon), "--pid", s.program, "1000"},
	})
	s.Must(err)
}

func (s *service) kill() {
	s.Helper()
	s.Must(unix.Kill(s.childOf(s.process.Pid), unix.SIGKILL))
}

// childOf waits for the one child of a process.
func (s *service) childOf(pid int) (child int) {
	s.Helper()
	s.Await(fmt.Sprintf("process %d has a child", pid), func(context.Context) error {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
		if _, scanErr := fmt.Sscan(string(text), &child); scanErr != nil {
			return errors.Join(err, scanErr)
		}
		return nil
	})
	return child
}

// Importing the tutorial's two files yields an equivalent three-node cluster. When the tracked process exits on the
// holder, the address moves by a planned handover, and it returns when the process does.
func TestImportedTutorial(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	// Each daemon gets its own PID namespace, so that a process check sees only its own host.
	m := &migrator{
		scenario: newScenario(t, harness.New(t, harness.Options{
			Nodes: 3, Wrapper: []string{"/usr/bin/unshare", "--pid", "--fork", "--mount-proc", "--kill-child"},
		})),
	}
	bin, err := harness.Binaries(m.Wait())
	m.Must(err)
	m.bin = bin
	m.Must(m.AwaitHealthy(m.Wait()))
	first := m.Nodes[0]
	dir := t.TempDir()
	specification := filepath.Join(dir, "vips.yaml")
	report := filepath.Join(dir, "report.txt")
	m.vipctl(first, "", "import", "--node", "node1="+tutorialFile(t, dir, "web1.conf"), "--node",
		"node2="+tutorialFile(t, dir, "web2.conf"), "--out", specification, "--report", report)
	text, err := os.ReadFile(report)
	m.Must(err)
	if strings.Contains(string(text), "unsupported:") {
		t.Errorf("the import reports unsupported directives:\n%s", text)
	}
	services := m.services()
	m.vipctl(first, "", "apply", "-f", specification)

	m.watchClient()
	m.awaitServedBy(first)
	m.step("nginx is killed on node1", plannedMoveLimit, func() {
		at := time.Now()
		services[0].kill()
		m.Must(m.AwaitGroup(m.Wait(), "VI_1", "moves away from node1", func(g api.GroupStatus) bool {
			return g.Holder != first.Name && strings.Contains(g.Reason, "check chk_nginx fails: -20")
		}))
		holder, err := m.Holder(m.Wait(), "VI_1")
		m.Must(err)
		m.awaitServedBy(holder)
		t.Logf("%s has the address %v after nginx was killed", holder, time.Since(at).Round(time.Millisecond))
	})
	for _, want := range []string{"chk_nginx  node1  failing", "no such process"} {
		if text := m.vipctl(m.Nodes[1], "", "checks"); !strings.Contains(text, want) {
			t.Errorf("vipctl checks lacks %q:\n%s", want, text)
		}
	}
	if text := m.vipctl(m.Nodes[2], "", "why", "VI_1"); !strings.Contains(text,
		"node1  80        eligible  check chk_nginx fails: -20") {
		t.Errorf("vipctl why lacks the failed check:\n%s", text)
	}
	m.step("nginx is started on node1", plannedMoveLimit, func() {
		services[0].start()
		m.awaitServedBy(first)
	})
}

// draft matches the comment markers with which the importer disables a group until the peers have been adapted.
var draft = regexp.MustCompile(`(?m)^groups: \[\]$|^#(groups:|- |  )`)

// An imported group shares its addresses with keepalived, and the higher priority wins. Where the importer asks for a
// change on the peers, that change is sufficient.
func TestLongImportedGroupInteroperates(t *testing.T) {
	t.Parallel()
	const password = "  advert_int 1\n  authentication {\n    auth_type PASS\n    auth_pass 1111\n  }\n"
	for _, tt := range []struct{ name, text, address, incompatible string }{
		// keepalived's own default file has strict mode, in which it sends no password and accepts none.
		{"strict mode", "  strict_mode\n" + password, "10.9.0.50/24", ""},
		{"duplicate address", password, "10.9.0.50/24", "    10.9.0.50/24 label eth0:1\n"},
		{"AH", "  advert_int 1\n", "10.9.0.50/24", "  authentication {\n    auth_type AH\n    auth_pass 1111\n  }\n"},
		{"IPv6 by unicast", "  unicast_src_ip fd09::OWN\n  unicast_peer {\n    fd09::OTHER\n  }\n", "fd09::50:1/64", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m := &migrator{scenario: formCluster(t, 1)}
			bin, err := harness.Binaries(m.Wait())
			m.Must(err)
			m.bin = bin
			config := func(priority int, own, other, incompatible string) string {
				text := instance(fmt.Sprintf("  priority %d\n%s", priority, tt.text), tt.address)
				before := "  virtual_ipaddress {\n"
				if strings.HasPrefix(incompatible, "    ") {
					before = "  }\n}\n"
				}
				return strings.NewReplacer(before, incompatible+before, "OWN", own, "OTHER", other).Replace(text)
			}
			m.peer.start(config(100, "2", "1", ""))
			m.peer.awaitLog("Entering MASTER STATE", 1)
			for _, side := range []struct {
				priority int
				state    string
			}{{90, "BACKUP"}, {110, "MASTER"}} {
				file := filepath.Join(t.TempDir(), "keepalived.conf")
				m.Must(os.WriteFile(file, []byte(config(side.priority, "1", "2", tt.incompatible)), 0o600))
				text := m.vipctl(m.Nodes[0], "", "import", file)
				if strings.Contains(text, "#groups:") != (tt.incompatible != "") {
					t.Errorf("want a draft = %t, got:\n%s", tt.incompatible != "", text)
				}
				m.vipctl(m.Nodes[0], draft.ReplaceAllString(text, "$1"), "apply", "-f", "-")
				m.awaitRouter("is "+side.state, func(v api.VRRPStatus) bool {
					return v.State == side.state && v.Received > 3 && len(v.Dropped) == 0
				})
			}
			m.peer.awaitLog("Entering BACKUP STATE", 2)
		})
	}
}
