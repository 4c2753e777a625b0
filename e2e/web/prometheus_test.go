package web

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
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
	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

const packaged = "../../packaging/prometheus/"

// The alert rules are tested by Prometheus's own tool, with series made up for it.
func TestAlertRules(t *testing.T) {
	need.Tools(t, "promtool")
	for _, args := range [][]string{{"check", "rules", "vipd.rules.yaml"}, {"test", "rules", "vipd.rules.test.yaml"}} {
		cmd := exec.CommandContext(t.Context(), "promtool", args...)
		cmd.Dir = packaged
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
	lonely := harness.Group("lonely", "10.9.0.51")
	lonely.Nodes = []string{"node1", "node2"}
	_, err := c.Apply(s.Wait(), harness.Group("web", virtual.String()), lonely)
	s.Must(err)
	other, err := c.AddHost(s.Wait(), "other", harness.NodeOptions{})
	s.Must(err)
	p := watchBy(t, credentials.dir, c.Nodes)
	c.Nodes = c.Nodes[:3] // the other is no member
	checkFormat(t, credentials.client, p.targets[0])

	p.await("node3 has no fence", "VipdCondition")
	p.await("nothing else is wrong")

	s.Must(api.Do(s.Wait(), c.Nodes[0].Client, api.DrainRequest{Node: "node2", On: true}))
	p.await("node2 is drained, and lonely has no standby", "VipdMaintenanceForgotten", "VipdNoRedundancy")
	s.Must(api.Do(s.Wait(), c.Nodes[0].Client, api.DrainRequest{Node: "node2"}))
	p.await("it is back")
	p.dashboard()

	slow := c.Nodes[1].Host
	s.Must(slow.Impair(lab.Impairment{Delay: 95 * time.Millisecond, Jitter: 5 * time.Millisecond}))
	p.await("node2 is far away", "VipdLeaseTight")
	s.Must(slow.Repair())
	s.Must(c.AwaitHealthy(s.Wait()))

	s.Must(other.Host.Cut())
	_, err = api.Call(s.Wait(), other.Client, api.InitRequest{})
	s.Must(err)
	_, err = api.Call(s.Wait(), other.Client, api.ApplyRequest{Groups: []state.Group{harness.Group("web", virtual.String())}})
	s.Must(err)
	s.Must(other.Host.Repair())
	p.await("a second cluster was founded while its host was cut off", "VipdSplitBrain")
	s.Must(api.Do(s.Wait(), other.Client, api.LeaveRequest{Force: true}))
	p.await("it is dissolved")

	for range 4 {
		holder, err := c.Holder(s.Wait(), "web")
		s.Must(err)
		s.Must(holder.Kill())
		s.Must(c.AwaitGroup(s.Wait(), "web", "has moved", func(g api.GroupStatus) bool { return g.Holder != "" && g.Holder != holder.Name }))
		p.await("the next voter must not fail", "VipdNoRedundancy", "VipdNodeDown")
		s.Must(holder.Start(s.Wait()))
		s.Must(c.AwaitHealthy(s.Wait()))
	}
	p.await("web keeps moving", "VipdFlapping")
	s.Must(c.Nodes[0].Kill())
	s.Must(c.Nodes[1].Kill())
	p.await("the quorum is lost", "VipdNoQuorum", "VipdGroupUnknown")
	s.Must(c.Nodes[2].Kill())
	s.Must(other.Kill())
	p.await("all daemons are dead", "VipdClusterDown")
}

const scrapePassword = "correct-horse"

// credentials are the certificate and the password that docs/monitoring.md asks for.
type credentials struct {
	dir      string       // stands in for /etc/prometheus
	nodeFile string       // the section http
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

// documentedConfig returns the Prometheus configuration from docs/monitoring.md, with other paths and targets.
func documentedConfig(t *testing.T, dir string, targets []string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	config := regexp.MustCompile("rule_files:[^`]*").FindString(string(page))
	config = strings.ReplaceAll(config, "/etc/prometheus", dir)
	return regexp.MustCompile(`targets: .*`).ReplaceAllLiteralString(config, "targets: ['"+strings.Join(targets, "', '")+"']")
}

// prometheus is a running Prometheus.
type prometheus struct {
	*testing.T
	url     string
	targets []string
	rules   map[string]string // what each alert looks for, without its time
}

// watchBy starts a Prometheus that scrapes the nodes each second.
func watchBy(t *testing.T, dir string, nodes []*harness.Node) *prometheus {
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
	at := l.Addr().String()
	l.Close()
	p.url = "http://" + at
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file="+file, "--storage.tsdb.path="+t.TempDir(), "--web.listen-address="+at, "--log.level=warn")
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if cmd.Wait(); t.Failed() { // it ends with the test's context
			t.Logf("prometheus:\n%s", &log)
		}
	})
	var written struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	data, err := os.ReadFile(packaged + "vipd.rules.yaml")
	if err == nil {
		err = yaml.Unmarshal(data, &written)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range written.Groups[0].Rules {
		p.rules[r.Alert] = r.Expr
	}
	return p
}

// query returns how many series a query has.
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
	var said struct {
		Error string
		Data  struct{ Result []json.RawMessage }
	}
	if err := json.NewDecoder(response.Body).Decode(&said); err != nil {
		return 0, err
	}
	if said.Error != "" {
		return 0, fmt.Errorf("%s: %s", expr, said.Error)
	}
	return len(said.Data.Result), nil
}

// lasting are conditions that stay true: those of the whole scenario, and what looks at the last minutes.
var lasting = map[string]bool{"VipdCondition": true, "VipdFlapping": true, "VipdLeaseTight": true}

// await waits until there is what some alerts look for; without alerts, until there is nothing that any looks for.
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
				return fmt.Errorf("%s finds nothing", name)
			case n > 0 && len(alerts) == 0 && !lasting[name]:
				return fmt.Errorf("%s finds something", name)
			}
		}
		return nil
	})
	if err != nil {
		p.Fatal(err)
	}
}

// dashboard asks what the dashboard's panels ask.
func (p *prometheus) dashboard() {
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
		expr = strings.NewReplacer("$job", "vipd", "$__rate_interval", "10s").Replace(expr)
		n, err := p.query(p.Context(), expr)
		if err != nil {
			p.Error(err)
		}
		if n == 0 && !strings.Contains(expr, "bond") && !strings.Contains(expr, "check") && !strings.Contains(expr, "moves") && !strings.Contains(expr, "interruption") {
			p.Errorf("the dashboard's query has no result: %s", expr)
		}
	}
}

// checkFormat has Prometheus's own tool read the metrics.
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
