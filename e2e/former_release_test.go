package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/frozen"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

// formerReleases has a directory for each commit that is upgraded from, with the specifications for its clusters.
const formerReleases = "testdata/upgrade"

// Two hosts and a witness are upgraded from each release, one at a time and as docs/upgrade.md says.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	releases, err := os.ReadDir(formerReleases)
	frozen.Must(t, err)
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) {
			t.Parallel()
			former, err := harness.FormerBinaries(t.Context(), release.Name())
			need.OK(t, err)
			var keys []string
			for _, name := range []string{"restart_hold", "handover"} {
				specification, err := os.ReadFile(filepath.Join(formerReleases, release.Name(), name+".yaml"))
				frozen.Must(t, err)
				keys = append(keys, frozen.Keys(t, specification)...)
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					u := formFormerCluster(t, former, string(specification))
					if name == "handover" {
						u.withHandovers()
					} else {
						u.withRestartHolds()
					}
				})
			}
			if missing := frozen.Missing(keysOfRelease(t, former), append(keys, "revision")); len(missing) > 0 {
				t.Errorf("the specifications do not use these keys of the release: %q", missing)
			}
		})
	}
}

// keysOfRelease returns the keys in a release's reference, and those in its schema, which also has the long forms.
func keysOfRelease(t *testing.T, bin string) []string {
	reference, err := os.ReadFile(filepath.Join(bin, "reference.yaml"))
	frozen.Must(t, err)
	schema, err := exec.Command(filepath.Join(bin, "vipctl"), "schema", "spec").Output()
	frozen.Must(t, err)
	// The keys of these maps are a user's own names.
	keys := slices.DeleteFunc(frozen.Keys(t, reference), regexp.MustCompile(`\.(priorities|selector)\.`).MatchString)
	toKey := strings.NewReplacer(".oneOf[]", "", ".items", "[]", "properties.", "")
	property := regexp.MustCompile(`properties\.\w+$`)
	for _, path := range frozen.Keys(t, schema) {
		if property.MatchString(path) {
			keys = append(keys, toKey.Replace(path))
		}
	}
	return keys
}

// upgrade is a cluster that a former release has formed.
type upgrade struct {
	*scenario
	former, current string // the directories of the programs
	hosts           []*harness.Node
	witness         *harness.Node
	want            contents
}

// contents is what an upgrade must preserve, as vipctl prints it.
type contents struct {
	Specification string
	Cluster       string
	Profile       map[string]any
	Nodes         []struct {
		Name, Role, Address, Gossip string
		Drained                     bool
		Labels                      map[string]string
	}
	Events []map[string]any
}

// withRestartHolds begins with the holder, so that the new daemon has to adopt the old one's fence, and the old one the new one's.
func (u *upgrade) withRestartHolds() {
	holder, standby := u.hosts[0], u.hosts[1]
	u.vipctl(holder, "drain", standby.Name)
	u.record()
	w := u.watch(web4, web6)
	conn, err := dialFrom(u.Lab.Client, netip.AddrPortFrom(web4, 8080), waitTimeout)
	u.Must(err)
	defer conn.Close()
	generations, since := u.generations(), time.Now()
	restart := func(n *harness.Node, bin string) {
		u.Helper()
		w.step("%s restarts with %s", n, bin)
		u.restart(n, bin, n != u.witness)
		if name, err := requestName(conn, waitTimeout); err != nil || name != holder.Name {
			u.Fatalf("the established connection got %q, want a response from %s: %v", name, holder, err)
		}
		w.checkUninterrupted(web4, since)
		w.checkUninterrupted(web6, since)
		if now := u.generations(); !maps.Equal(now, generations) {
			u.Fatalf("a group has moved: the generations were %v and are %v", generations, now)
		}
	}

	restart(holder, u.current)
	u.applyOnEachHost(standby)
	restart(holder, u.former)
	restart(holder, u.current)
	restart(standby, u.current)
	restart(u.witness, u.current)
	u.awaitNewVersion()
	u.Await("the holder's fence has the new rules", func(ctx context.Context) error {
		return holder.Host.Command(ctx, "nft", "list", "chain", "inet", "vipd", "untag").Run()
	})
	restart(holder, u.current) // It now reads what the upgraded cluster has written.

	u.vipctl(holder, "undrain", standby.Name)
	u.awaitEligible("web", standby)
	u.vipctl(holder, "move", "web", standby.Name)
	w.awaitHeld("web", standby, web4, web6)
}

// generations returns the generation of each group's assignment.
func (u *upgrade) generations() map[string]uint64 {
	u.Helper()
	generations := map[string]uint64{}
	for _, g := range u.status(u.leader()).Groups {
		generations[g.Name] = g.Generation
	}
	return generations
}

// withHandovers begins with the witness, so that the two clusters together go back from both kinds of node.
func (u *upgrade) withHandovers() {
	u.record()
	first := u.holder("web")
	second := u.Except(first, u.witness)[0]
	if _, err := first.Vipctl(u.Wait(), "", "restart-hold", "20s"); err == nil {
		u.Fatal("a node with a VRRP router has accepted a restart-hold")
	}
	w := u.watch(web4)
	handOver := func(from, to *harness.Node) {
		u.Helper()
		u.awaitEligible("web", to)
		w.step("%s is upgraded", from)
		since := time.Now()
		u.restart(from, u.current, false)
		w.awaitHeld("web", to, web4)
		w.checkDowntime(web4, since, handoverLimit)
	}

	u.restart(u.witness, u.current, false)
	u.restart(u.witness, u.former, false)
	u.restart(u.witness, u.current, false)
	handOver(first, second)
	u.applyOnEachHost(second)
	metrics := u.metrics(second)
	handOver(second, first)
	u.awaitNewVersion()
	u.Await("the upgraded node has all former metrics", func(context.Context) error {
		if lost := frozen.Missing(metrics, u.metrics(first)); len(lost) > 0 {
			return fmt.Errorf("it lacks %q", lost)
		}
		return nil
	})
}

// handoverLimit is less than the downtime of a failover, so it tells the two apart even on a busy machine.
const handoverLimit = 500 * time.Millisecond

// formFormerCluster forms a cluster with a former release's vipctl and vipd.
func formFormerCluster(t *testing.T, former, specification string) *upgrade {
	scripts := scriptDir(t)
	script(t, scripts, "succeed", "exit 0")
	frozen.Must(t, os.WriteFile(filepath.Join(scripts, "zero"), []byte("0\n"), 0o644))
	s := newScenario(t, harness.New(t, harness.Options{
		Nodes: 3, Standalone: true, Binaries: former, Lab: lab.Options{SecondNetwork: true},
		Prepare: func(h *lab.Host) (string, error) {
			if h.Name == "node3" {
				return "witness: true\n", nil
			}
			return fmt.Sprintf("labels: {rack: a}\nscript_dirs: [%s]\n", scripts), nil
		},
	}))
	current, err := harness.Binaries(s.Wait())
	s.Must(err)
	u := &upgrade{scenario: s, former: former, current: current, hosts: s.Nodes[:2], witness: s.Nodes[2]}
	for _, n := range u.hosts {
		u.serveName(n)
		u.serveNoContent(n)
	}

	first := u.hosts[0]
	u.vipctl(first, "init")
	for _, n := range u.Except(first) {
		u.pipe(n, u.vipctl(first, "token"), "join", "-")
	}
	u.vipctl(first, "profile", "--lease", "1100ms")
	u.vipctl(first, "status", "--wait")
	u.pipe(first, strings.ReplaceAll(specification, "SCRIPTS", scripts), "apply", "-f", "-")
	// `vipctl get` omits defaults, so a key that it prints has a value that could get lost.
	printed := frozen.Keys(t, []byte(u.vipctl(first, "get")))
	if lost := frozen.Missing(frozen.Keys(t, []byte(specification)), printed); len(lost) > 0 {
		t.Errorf("give these keys other values than their defaults: %q", lost)
	}
	return u
}

// serveNoContent responds with the status 204 on port 8081 of a node's host.
func (u *upgrade) serveNoContent(n *harness.Node) {
	u.Must(n.Host.Do(func() error {
		listener, err := net.Listen("tcp", ":8081")
		if err == nil {
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusNoContent)
			})}
			u.Cleanup(func() { server.Close() })
			go server.Serve(listener)
		}
		return err
	}))
}

// restart installs programs on a node and restarts its daemon. Afterwards, no node may have lost anything.
func (u *upgrade) restart(n *harness.Node, bin string, hold bool) {
	u.Helper()
	n.Install(bin)
	if n != u.witness && bin == u.current { // A script may call the new vipctl while the old daemon is still running.
		u.pipe(n, u.vipctl(n, "get"), "apply", "--prune", "-f", "-")
	}
	if hold {
		u.vipctl(n, "restart-hold", "20s")
	}
	u.Must(n.Terminate(u.Wait()))
	u.Must(n.Start(u.Wait()))
	u.vipctl(n, "status", "--wait")
	versions := frozen.Parse[struct{ Client, Daemon string }](u, []byte(u.vipctl(n, "version", "-o", "json")))
	if versions.Daemon != versions.Client || strings.HasPrefix(versions.Daemon, "former-") != (bin == u.former) {
		u.Fatalf("%s runs %+v after a restart with %s", n, versions, bin)
	}
	u.checkContents()
}

// applyOnEachHost changes the specification from an old and from a new host, and takes the old one's view of the result.
func (u *upgrade) applyOnEachHost(old *harness.Node) {
	u.Helper()
	from := "preempt_delay: 10s"
	for i, n := range u.hosts {
		to := fmt.Sprintf("preempt_delay: %ds", 11+i)
		changed := strings.ReplaceAll(u.vipctl(n, "get"), from, to)
		u.pipe(n, changed, "apply", "-f", "-")
		changed = withoutFormerDefaults(changed)
		u.want.Specification = u.vipctl(old, "get", "--consistent")
		revision := regexp.MustCompile(`revision: \d+`)
		diff := cmp.Diff(revision.ReplaceAllString(changed, ""), revision.ReplaceAllString(u.want.Specification, ""))
		if diff != "" || !strings.Contains(changed, to) {
			u.Fatalf("%s did not set %q (-applied +got):\n%s", n, to, diff)
		}
		u.checkContents()
		from = to
	}
}

// awaitNewVersion waits until the cluster has enabled the current release's features.
func (u *upgrade) awaitNewVersion() {
	u.Helper()
	for _, n := range u.Nodes {
		u.Await(n.Name+" uses the current command version", func(context.Context) error {
			if got := u.status(n).Commands; got == nil || got.Version != state.CommandVersion {
				return fmt.Errorf("command versions = %+v", got)
			}
			return nil
		})
	}
	u.checkContents()
}

// record notes the contents of the former cluster, once the history has the time at which each holder began to serve.
func (u *upgrade) record() {
	u.Helper()
	u.vipctl(u.hosts[0], "status", "--wait")
	u.Await("the history is complete", func(context.Context) error {
		u.want = u.contentsOn(u.hosts[0])
		newest := map[any]map[string]any{}
		for _, event := range u.want.Events {
			if event["kind"] == "holder" {
				newest[event["group"]] = event
			}
		}
		for _, event := range newest {
			if event["served_at"] == nil {
				return fmt.Errorf("not served yet: %v", event)
			}
		}
		return nil
	})
	if len(u.want.Nodes) != 3 || u.want.Nodes[2].Role != "witness" || u.want.Profile["name"] != "custom" || len(u.want.Events) == 0 {
		u.Fatalf("the former release has formed %+v", u.want)
	}
}

func (u *upgrade) contentsOn(n *harness.Node) (c contents) {
	u.Helper()
	c.Specification = withoutFormerDefaults(u.vipctl(n, "get"))
	u.Must(json.Unmarshal([]byte(u.vipctl(n, "status", "--wait", "-o", "json")), &c))
	u.Must(json.Unmarshal([]byte(u.vipctl(n, "events", "-o", "json")), &c))
	return c
}

// withoutFormerDefaults removes the values that a former release does not print, and that are no longer defaults.
func withoutFormerDefaults(specification string) string {
	return strings.NewReplacer(", status: 200", "", "  preempt: true\n  attach:", "  attach:").Replace(specification)
}

// checkContents checks that every node has what the former release had. The history may have grown.
func (u *upgrade) checkContents() {
	u.Helper()
	for _, n := range u.Nodes {
		u.Await(n.Name+" has all that the former release had", func(context.Context) error {
			got := u.contentsOn(n)
			got.Events = got.Events[:min(len(got.Events), len(u.want.Events))]
			for i, event := range got.Events { // A later release may print further fields.
				maps.DeleteFunc(event, func(key string, _ any) bool { return u.want.Events[i][key] == nil })
			}
			if diff := cmp.Diff(u.want, got); diff != "" {
				return fmt.Errorf("(-former +now):\n%s", diff)
			}
			return nil
		})
	}
}

// metrics returns the names and labels of a node's metrics, except the one that exists only while there is a problem.
func (u *upgrade) metrics(n *harness.Node) []string {
	u.Helper()
	metrics, err := api.Call(u.Wait(), n.Client, api.MetricsRequest{})
	u.Must(err)
	return slices.DeleteFunc(frozen.Metrics(u, metrics.Text), func(name string) bool { return strings.HasPrefix(name, "vipd_condition{") })
}
