package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// nas is a third machine that runs the witness in a container: in its own network namespace, as an unprivileged user,
// and behind published ports.
type nas struct {
	*scenario
	host    *lab.Host
	dir     string // the container's volume
	command []string
	token   string
	process *lab.Process
}

// publish is what a container engine does to publish ports. The container has 172.17.0.2.
const publish = `
	ip link add docker0 type veth peer name eth0 netns "$1"
	ip addr add 172.17.0.1/24 dev docker0
	ip link set docker0 up
	sysctl -qw net.ipv4.ip_forward=1
	nft -f - <<-'RULES'
		table ip nat {
			chain in {
				type nat hook prerouting priority dstnat;
				iifname eth0 tcp dport { 17956, 17957 } dnat to 172.17.0.2 : tcp dport map { 17956 : 7956, 17957 : 7957 };
				iifname eth0 udp dport 17956 dnat to 172.17.0.2:7956;
			}
			chain out { type nat hook postrouting priority srcnat; ip saddr 172.17.0.0/24 oifname eth0 masquerade ; }
		}
	RULES`

// contained waits for the container's network, and then executes a program without any privileges.
const contained = `
	until ip link set eth0 up 2>/dev/null; do sleep 0.01; done
	ip link set lo up
	ip addr add 172.17.0.2/24 dev eth0
	until ip route add default via 172.17.0.1 2>/dev/null; do sleep 0.01; done
	exec setpriv --reuid 65534 --regid 65534 --clear-groups --no-new-privs --bounding-set=-all --inh-caps=-all "$@"`

// newNAS creates the machine and runs the command that `vipctl witness` prints on a member.
func newNAS(s *scenario, member *harness.Node) *nas {
	s.Helper()
	host, err := s.Lab.AddHost("nas")
	s.Must(err)
	bin, err := harness.Binaries(s.Wait())
	s.Must(err)
	dir, err := os.MkdirTemp(lab.MemoryDir(), "vipd-witness-")
	s.Must(err)
	s.Cleanup(func() { os.RemoveAll(dir) })
	s.Must(os.Chmod(dir, 0o777))
	s.Must(exec.Command("install", filepath.Join(bin, "vipd"), dir).Run()) // The container's user cannot read bin.
	n := &nas{scenario: s, host: host, dir: dir}
	n.invite(member)
	n.start()
	return n
}

// invite obtains the witness command from a member.
func (n *nas) invite(member *harness.Node) {
	n.Helper()
	bin, err := harness.Binaries(n.Wait())
	n.Must(err)
	at := n.host.IPv4.Addr().String() + ":17956"
	out, err := exec.Command(filepath.Join(bin, "vipctl"), "--socket", member.Socket, "witness", at).Output()
	n.Must(err)
	pattern := regexp.MustCompile(
		`(?s)-p 17956:7956/udp -p 17956-17957:7956-7957 -e VIPD_TOKEN=(\S+) .* vipd (--witness [^\n]*)\n`)
	found := pattern.FindStringSubmatch(string(out))
	if found == nil {
		n.Fatalf("unexpected output of vipctl witness:\n%s", out)
	}
	n.token = found[1]
	n.command = append([]string{filepath.Join(n.dir, "vipd"), "--data", n.data()}, strings.Fields(found[2])...)
}

func (n *nas) start() {
	n.Helper()
	var err error
	n.process, err = n.host.Start(lab.Spec{
		Name: "vipd", Path: "unshare",
		Args: append([]string{"--net", "--uts", "sh", "-ec", "hostname witness;" + contained, "-"}, n.command...),
		Env:  []string{"VIPD_TOKEN=" + n.token},
	})
	n.Must(err)
	n.Await("the container has a network", func(ctx context.Context) error {
		own, err := os.Readlink("/proc/self/ns/net")
		theirs, err2 := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", n.process.Pid))
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", n.process.Pid))
		if strings.TrimSpace(string(name)) != "sh" || own == theirs {
			return errors.New("the container has not started")
		}
		return errors.Join(err, err2)
	})
	const cleanUp = "ip link del docker0 2>/dev/null || true; nft delete table ip nat 2>/dev/null || true;"
	out, err := n.host.Command(n.Wait(), "sh", "-ec", cleanUp+publish, "-", strconv.Itoa(n.process.Pid)).CombinedOutput()
	if err != nil {
		n.Fatalf("publish the container's ports: %v: %s", err, out)
	}
}

func (n *nas) client() *api.Client {
	return api.NewClient(filepath.Join(n.data(), "vipd.sock"), func(string) {})
}

func (n *nas) data() string   { return filepath.Join(n.dir, "data") }
func (n *nas) backup() string { return filepath.Join(n.dir, "backup") }

func (n *nas) kill() {
	n.Helper()
	n.Logf("the witness is killed at %v", time.Now().UTC())
	n.Must(n.process.Kill())
}

// traffic returns how many bytes the witness's machine has sent and received.
func (n *nas) traffic() (total int) {
	n.Helper()
	out, err := n.host.Command(n.Wait(), "ip", "-s", "-j", "link", "show", "eth0").Output()
	n.Must(err)
	var links []struct {
		Stats struct{ RX, TX struct{ Bytes int } } `json:"stats64"`
	}
	n.Must(json.Unmarshal(out, &links))
	return links[0].Stats.RX.Bytes + links[0].Stats.TX.Bytes
}

// awaitVote waits until the witness and all hosts agree that the witness is a voter.
func (n *nas) awaitVote() {
	n.Helper()
	n.Await("the witness has caught up", func(ctx context.Context) error {
		s, err := api.Call(ctx, n.client(), api.StatusRequest{})
		if err == nil && (!s.Quorum || s.CatchingUp) {
			return fmt.Errorf("status of the witness: %+v", s)
		}
		return err
	})
	for _, node := range n.Nodes {
		if !node.Running() {
			continue
		}
		n.Await("the witness votes", func(ctx context.Context) error {
			s, err := node.Status(ctx)
			if err != nil {
				return err
			}
			for _, member := range s.Nodes {
				if member.Name == "witness" && member.Role == "witness" && member.State == "alive" && s.Quorum {
					return nil
				}
			}
			return fmt.Errorf("nodes according to %s = %+v", node, s.Nodes)
		})
	}
}

// formWithWitness creates a cluster of two hosts and an unprivileged witness behind published ports.
func formWithWitness(t *testing.T) (*scenario, *nas) {
	t.Helper()
	s := formCluster(t, 2)
	s.apply(web)
	n := newNAS(s, s.Nodes[0])
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("--- the witness\n%s", n.process.Log(20<<10))
		}
	})
	n.awaitVote()
	return s, n
}

// With two hosts and a witness, the VIP survives the death of any one of the three.
func TestWitness(t *testing.T) {
	t.Parallel()
	s, n := formWithWitness(t)
	witness := n.client()
	s.Await("there are no warnings, and the witness is not the leader", func(ctx context.Context) error {
		for _, client := range []*api.Client{witness, s.Nodes[0].Client, s.Nodes[1].Client} {
			status, err := api.Call(ctx, client, api.StatusRequest{})
			if err != nil || len(status.Conditions.AtLeast(condition.Warning)) > 0 || status.Leader == "witness" {
				return fmt.Errorf("%s reports leader %s and conditions %q: %w",
					status.Node, status.Leader, status.Conditions, err)
			}
		}
		return nil
	})
	s.step("the witness dies", func(s *scenario) {
		n.scenario = s
		w := s.watch(web4, web6)
		at := time.Now()
		n.kill()
		w.observe(2 * time.Second)
		w.checkUninterrupted(web4, at)
		n.start()
		n.awaitVote()
	})
	for _, holds := range []bool{true, false} {
		s.step(fmt.Sprintf("a host dies (holder: %v)", holds), func(s *scenario) {
			n.scenario = s
			w := s.watch(web4, web6)
			holder := s.holder("web")
			victim, limit := holder, failoverLimit
			if !holds {
				victim = s.Except(holder)[0]
				limit = 0
			}
			at := time.Now()
			w.step("%s loses its cable; %s holds web", victim, holder)
			s.Must(victim.Host.Cut())
			if holds {
				w.awaitServed(s.Except(holder)[0].Host.Name, web4, web6)
			}
			w.observe(2 * time.Second)
			w.checkDowntime(web4, at, limit)
			w.step("the cable is repaired")
			s.Must(victim.Host.Repair())
			s.awaitHealthy()
		})
	}
}

func TestLongWitness(t *testing.T) {
	t.Parallel()
	s, n := formWithWitness(t)
	s.Await("the traffic of the idle witness is bounded", func(ctx context.Context) error {
		before := n.traffic()
		select {
		case <-time.After(5 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
		rate := (n.traffic() - before) / 5
		t.Logf("the witness's traffic is %d bytes a second", rate)
		if rate > 30_000 { // renewals, reports and Raft's heartbeats take about 17 kB a second
			return fmt.Errorf("%d bytes a second", rate)
		}
		return nil
	})
	s.step("the witness is backed up", func(s *scenario) {
		n.scenario = s
		n.kill()
		n.Must(exec.Command("cp", "-a", n.data(), n.backup()).Run())
		n.start()
		n.awaitVote()
		s.awaitHealthy()
	})
	s.step("partition between the hosts", func(s *scenario) {
		w := s.watch(web4, web6)
		at := time.Now()
		s.Must(s.Lab.Partition(harness.HostsOf(s.Nodes[0]), harness.HostsOf(s.Nodes[1])))
		w.observe(5 * time.Second)
		w.awaitServed("", web4, web6)
		w.checkDowntime(web4, at, failoverLimit)
		s.Must(s.Lab.Heal())
		s.awaitHealthy()
	})
	s.step("the link to the witness flaps, and has high latency", func(s *scenario) {
		n.scenario = s
		w := s.watch(web4, web6)
		at := time.Now()
		for range 4 {
			s.Must(n.host.Cut())
			w.observe(500 * time.Millisecond)
			s.Must(n.host.Repair())
			w.observe(500 * time.Millisecond)
		}
		s.Must(n.host.Impair(lab.Impairment{Delay: 50 * time.Millisecond, Jitter: 5 * time.Millisecond}))
		w.observe(2 * time.Second)
		w.checkUninterrupted(web4, at)
		n.awaitVote()
		holder, at := s.holder("web"), time.Now()
		w.step("%s dies", holder)
		s.Must(holder.Host.Cut())
		w.awaitServed(s.Except(holder)[0].Host.Name, web4, web6)
		w.observe(5 * time.Second)
		w.checkDowntime(web4, at, failoverLimit)
		s.Must(holder.Host.Repair())
		s.awaitHealthy()
		s.Must(n.host.Repair())
	})
	s.step("the witness is restored from an old backup", func(s *scenario) {
		n.scenario = s
		w := s.watch(web4, web6)
		at := time.Now()
		w.step("the witness is killed, and restored")
		n.kill()
		s.Must(os.RemoveAll(n.data()))
		s.Must(exec.Command("cp", "-a", n.backup(), n.data()).Run())
		n.start()
		n.awaitVote()
		// A voter grants nothing until it has caught up and its earlier promises have expired.
		w.observe(3 * time.Second)
		w.checkUninterrupted(web4, at)
		holder, at := s.holder("web"), time.Now()
		w.step("%s dies", holder)
		s.Must(holder.Host.Cut())
		w.awaitServed(s.Except(holder)[0].Host.Name, web4, web6)
		w.checkDowntime(web4, at, failoverLimit)
	})
	s.step("the witness loses its disk", func(s *scenario) {
		n.scenario = s
		s.Must(s.Nodes[0].Host.Repair())
		s.Must(s.Nodes[1].Host.Repair())
		s.awaitHealthy()
		// Until the log has the takeover, the former holder claims the address too, and has its own vote.
		s.Must(s.AwaitGroup(s.Wait(), "web", "is on its assigned holder", api.GroupStatus.Settled))
		s.leader()
		w := s.watch(web4, web6)
		at := time.Now()
		n.kill()
		s.Must(os.RemoveAll(n.data()))
		s.Await("the witness is removed", func(ctx context.Context) error {
			_, err := api.Call(ctx, s.Nodes[0].Client, api.RemoveRequest{Node: "witness"})
			return err
		})
		n.invite(s.Nodes[1])
		n.start()
		n.awaitVote()
		w.checkUninterrupted(web4, at)
	})
}
