package web

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/crypto/bcrypt"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

const packaged = "../../packaging/prometheus/"

// promtool checks the alert rules and runs their unit tests.
func TestAlertRules(t *testing.T) {
	need.Tools(t, "promtool")
	for _, args := range [][]string{{"check", "rules", "vipd.rules.yaml"}, {"test", "rules", "vipd.rules.test.yaml"}} {
		cmd := exec.CommandContext(t.Context(), "promtool", args...)
		cmd.Dir = packaged
		cmd.Env = append(os.Environ(), "TMPDIR="+lab.MemoryDir()) // promtool creates and syncs a database for each case.
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// A real Prometheus scrapes a real cluster. No alert's expression matches while the cluster is healthy, and each
// matches after the fault that it is meant for. The dashboard's queries are valid.
func TestLongPrometheus(t *testing.T) {
	need.Tools(t, "prometheus", "promtool")
	credentials := newCredentials(t)
	c := harness.New(t, harness.Options{Nodes: 3, Config: credentials.nodeFile, Prepare: func(h *lab.Host) (string, error) {
		if h.Name == "node3" {
			return "fence: none\n", nil
		}
		return "", nil
	}})
	s := harness.Scenario{T: t, Cluster: c, Timeout: 30 * time.Second}
	s.Must(c.AwaitHealthy(s.Wait()))
	pair := harness.Group("pair", "10.9.0.51")
	pair.Nodes = []string{"node1", "node2"}
	_, err := c.Apply(s.Wait(), harness.Group("web", virtual.String()), pair)
	s.Must(err)
	other, err := c.AddHost(s.Wait(), "other", harness.NodeOptions{})
	s.Must(err)
	p := startPrometheus(t, credentials.dir, c.Nodes)
	c.Nodes = c.Nodes[:3] // the added host is not a member
	checkFormat(t, credentials.client, p.targets[0])

	p.await("node3 has no fence", "VipdCondition")
	p.await("nothing else is wrong")

	s.Must(api.Do(s.Wait(), c.Nodes[0].Client, api.DrainRequest{Node: "node2", On: true}))
	p.await("node2 is drained, and the group pair has no standby", "VipdMaintenanceForgotten", "VipdNoRedundancy")
	s.Must(api.Do(s.Wait(), c.Nodes[0].Client, api.DrainRequest{Node: "node2"}))
	p.await("node2 is undrained")
	p.checkDashboard()

	slow := c.Nodes[1].Host
	s.Must(slow.Impair(lab.Impairment{Delay: 400 * time.Millisecond, Jitter: 5 * time.Millisecond}))
	// That latency exceeds the test's scrape timeout, so Prometheus sees the counter only after the repair.
	manyLateRenewals := regexp.MustCompile(`vipd_lease_left_ratio_bucket\{.*le="0.2"\} \d\d`)
	s.Await("node2 renews its lease late", func(ctx context.Context) error {
		metrics, err := api.Call(ctx, c.Nodes[1].Client, api.MetricsRequest{})
		if err == nil && !manyLateRenewals.Match(metrics.Text) {
			return errors.New("fewer than ten renewals were late")
		}
		return err
	})
	s.Must(slow.Repair())
	p.await("node2 had a high latency", "VipdLeaseTight")
	s.Must(c.AwaitHealthy(s.Wait()))

	s.Must(other.Host.Cut())
	_, err = api.Call(s.Wait(), other.Client, api.InitRequest{})
	s.Must(err)
	_, err = api.Call(s.Wait(), other.Client, api.ApplyRequest{Groups: []state.Group{harness.Group("web", virtual.String())}})
	s.Must(err)
	s.Must(other.Host.Repair())
	p.await("a second cluster was created during a partition", "VipdSplitBrain")
	s.Must(api.Do(s.Wait(), other.Client, api.LeaveRequest{Force: true}))
	p.await("the second cluster is gone")

	// The three nodes take turns, and a node does not count the move that its own death causes.
	for range 6 {
		holder, err := c.Holder(s.Wait(), "web")
		s.Must(err)
		s.Must(holder.Kill())
		moved := func(g api.GroupStatus) bool { return g.Holder != "" && g.Holder != holder.Name }
		s.Must(c.AwaitGroup(s.Wait(), "web", "has moved", moved))
		p.await("a voter is down", "VipdNodeDown")
		s.Must(holder.Start(s.Wait()))
		s.Must(c.AwaitHealthy(s.Wait()))
	}
	p.await("web keeps moving", "VipdFlapping")
	p.checkDowntimePanel()
	s.Must(c.Nodes[0].Kill())
	s.Must(c.Nodes[1].Kill())
	p.await("the quorum is lost", "VipdNoQuorum", "VipdGroupUnknown")
	s.Must(c.Nodes[2].Kill())
	s.Must(other.Kill())
	p.await("all daemons are dead", "VipdClusterDown")
}

const scrapePassword = "correct-horse"

// credentials are the certificate and the password that docs/guides/prometheus.md asks for.
type credentials struct {
	dir      string       // stands in for /etc/prometheus
	nodeFile string       // the http section
	client   *http.Client // trusts the certificate
}

func newCredentials(t *testing.T) credentials {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// The standard library's test certificate is valid for 127.0.0.1, where Prometheus reaches the nodes.
	server := httptest.NewTLSServer(nil)
	server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	check(err)
	hash, err := bcrypt.GenerateFromPassword([]byte(scrapePassword), bcrypt.MinCost)
	check(err)
	rules, err := os.ReadFile(packaged + "vipd.rules.yaml")
	check(err)
	dir, err := os.MkdirTemp("", "vipd-prometheus-") // Unlike t.TempDir, this can be opened to the listener's user.
	check(err)
	t.Cleanup(func() { check(os.RemoveAll(dir)) })
	check(os.Chmod(dir, 0o755))
	for name, content := range map[string][]byte{
		"vipd-ca.pem":     pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		"http.key":        pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"vipd-password":   []byte(scrapePassword + "\n"),
		"vipd.rules.yaml": rules,
	} {
		check(os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	const section = "http: {listen: '0.0.0.0:7948', certificate: %s/vipd-ca.pem, key: %[1]s/http.key, password: '%[2]s'}\n"
	return credentials{dir: dir, nodeFile: fmt.Sprintf(section, dir, hash), client: server.Client()}
}

// documentedConfig returns the Prometheus configuration from docs/guides/prometheus.md, with other paths and targets.
func documentedConfig(t *testing.T, dir string, targets []string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/guides/prometheus.md")
	if err != nil {
		t.Fatal(err)
	}
	config := regexp.MustCompile("rule_files:[^`]*").FindString(string(page))
	config, _, _ = strings.Cut(config, "END\n")
	config = regexp.MustCompile(`(?m)^ *scrape_interval: .*\n`).ReplaceAllString(config, "")
	config = strings.ReplaceAll(config, "/etc/prometheus", dir)
	return regexp.MustCompile(`targets: .*`).ReplaceAllLiteralString(config, "targets: ['"+strings.Join(targets, "', '")+"']")
}

// prometheus is a running Prometheus.
type prometheus struct {
	*testing.T
	url     string
	targets []string
	rules   map[string]string // the expression of each alert
}

// startPrometheus starts a Prometheus that scrapes the nodes every second.
func startPrometheus(t *testing.T, dir string, nodes []*harness.Node) *prometheus {
	t.Helper()
	p := &prometheus{T: t, rules: map[string]string{}}
	for _, n := range nodes {
		p.targets = append(p.targets, strings.TrimPrefix(reach(t, n), "http://"))
	}
	config := "global: {scrape_interval: 1s, scrape_timeout: 1s}\n" + documentedConfig(t, dir, p.targets)
	file := filepath.Join(dir, "prometheus.yaml")
	if err := os.WriteFile(file, []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	p.url = "http://" + address
	cmd := exec.CommandContext(t.Context(), "prometheus",
		"--config.file="+file, "--storage.tsdb.path="+t.TempDir(), "--web.listen-address="+address, "--log.level=warn")
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // The test's context kills it.
		if t.Failed() {
			t.Logf("prometheus:\n%s", &log)
		}
	})
	var ruleFile struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	data, err := os.ReadFile(packaged + "vipd.rules.yaml")
	if err == nil {
		err = yaml.Unmarshal(data, &ruleFile)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range ruleFile.Groups[0].Rules {
		p.rules[r.Alert] = r.Expr
	}
	return p
}

// query returns the number of series that an expression matches.
func (p *prometheus) query(ctx context.Context, expr string) (int, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+"/api/v1/query?query="+url.QueryEscape(expr), nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	var body struct {
		Error string
		Data  struct{ Result []json.RawMessage }
	}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
		return 0, err
	}
	if body.Error != "" {
		return 0, fmt.Errorf("%s: %s", expr, body.Error)
	}
	return len(body.Data.Result), nil
}

// lasting lists the alerts that keep matching: VipdCondition throughout the test, and the others for some minutes.
var lasting = map[string]bool{"VipdCondition": true, "VipdFlapping": true, "VipdLeaseTight": true}

// await waits until the expressions of the given alerts match. Without alerts, it waits until only lasting ones do.
func (p *prometheus) await(when string, alerts ...string) {
	p.Helper()
	want := map[string]bool{}
	for _, name := range alerts {
		want[name] = true
	}
	ctx, cancel := context.WithTimeout(p.Context(), 30*time.Second)
	defer cancel()
	err := harness.Await(ctx, when, func(ctx context.Context) error {
		for name, expr := range p.rules {
			switch n, err := p.query(ctx, expr); {
			case err != nil:
				return err
			case n == 0 && want[name]:
				return fmt.Errorf("%s does not match", name)
			case n > 0 && len(alerts) == 0 && !lasting[name]:
				return fmt.Errorf("%s matches unexpectedly", name)
			}
		}
		return nil
	})
	if err != nil {
		p.Fatal(err)
	}
}

// dashboardQueries returns the queries of the Grafana dashboard's panels, for rates over an interval.
func (p *prometheus) dashboardQueries(interval string) (queries []string) {
	p.Helper()
	data, err := os.ReadFile(packaged + "grafana-dashboard.json")
	if err != nil {
		p.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`"expr": ("(?:[^"\\]|\\.)*")`).FindAllSubmatch(data, -1) {
		var expr string
		if err := json.Unmarshal(m[1], &expr); err != nil {
			p.Fatal(err)
		}
		queries = append(queries, strings.NewReplacer("$job", "vipd", "$__rate_interval", interval).Replace(expr))
	}
	return queries
}

// checkDashboard runs the dashboard's queries on a cluster that has had no failover yet.
func (p *prometheus) checkDashboard() {
	p.Helper()
	for _, expr := range p.dashboardQueries("10s") {
		n, err := p.query(p.Context(), expr)
		if err != nil {
			p.Error(err)
		}
		mayBeEmpty := regexp.MustCompile("bond|check|moves|interruption").MatchString(expr)
		if n == 0 && !mayBeEmpty {
			p.Errorf("the dashboard's query has no result: %s", expr)
		}
	}
}

// checkDowntimePanel checks that the dashboard shows the failovers that have just happened.
func (p *prometheus) checkDowntimePanel() {
	p.Helper()
	for _, expr := range p.dashboardQueries("10m") {
		if !strings.Contains(expr, "interruption") {
			continue
		}
		if n, err := p.query(p.Context(), expr); n == 0 || err != nil {
			p.Errorf("the dashboard's query has no result (%v): %s", err, expr)
		}
	}
}

// checkFormat validates a node's metrics with promtool.
func checkFormat(t *testing.T, client *http.Client, target string) {
	t.Helper()
	response, err := client.Get("https://anyone:" + scrapePassword + "@" + target + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	cmd := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
	cmd.Stdin = response.Body
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}
