// Package kubernetes tests docs/guides/kubernetes.md with real API servers and etcd.
package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

func TestMain(m *testing.M) { harness.Main(m) }

const (
	address  = "10.9.0.100"
	programs = "../../.cache/kubernetes/bin/" // see .ci/setup
)

// controlPlane is a control plane of three servers.
type controlPlane struct {
	*harness.Scenario
	dir        string // contains the certificates
	apiservers map[*harness.Node]*lab.Process
	client     *http.Client
}

// block returns the guide's code block that contains part, unindented and adapted to this lab.
func (p *controlPlane) block(part string) string {
	p.Helper()
	guide, err := os.ReadFile("../../docs/guides/kubernetes.md")
	p.Must(err)
	for _, found := range regexp.MustCompile("(?s)\n( *)```[a-z]+\n(.*?)```").FindAllStringSubmatch(string(guide), -1) {
		if text := strings.ReplaceAll("\n"+found[2], "\n"+found[1], "\n"); strings.Contains(text, part) {
			return strings.NewReplacer("10.0.0.100", address, "/etc/vipd/", p.dir+"/", "-g vipd ", "",
				"/var/lib/rancher/k3s/server/tls/client-ca ", p.dir+"/pki/ca ").Replace(text)
		}
	}
	p.Fatalf("the guide has no block with %q", part)
	return ""
}

// apply gives the cluster a specification.
func (p *controlPlane) apply(text string) {
	p.Helper()
	cmd := exec.CommandContext(p.Wait(), filepath.Join(p.bin(), "vipctl"), "apply", "-f", "-")
	cmd.Stdin = strings.NewReader(text)
	cmd.Env = append(os.Environ(), "VIPD_SOCKET="+p.Nodes[0].Socket)
	if out, err := cmd.CombinedOutput(); err != nil {
		p.Fatalf("%v: %s\n%s", err, out, text)
	}
}

func (p *controlPlane) bin() string {
	p.Helper()
	bin, err := harness.Binaries(p.Wait())
	p.Must(err)
	return bin
}

func (p *controlPlane) start(n *harness.Node, name string, args ...string) *lab.Process {
	p.Helper()
	path, err := filepath.Abs(programs + name)
	p.Must(err)
	process, err := n.Host.Start(lab.Spec{Name: name, Path: path, Args: args})
	p.Must(err)
	return process
}

// serve starts a node's API server. Like those of k3s and RKE2, it rejects anonymous requests.
func (p *controlPlane) serve(n *harness.Node) {
	p.Helper()
	pki := filepath.Join(p.dir, "pki")
	p.apiservers[n] = p.start(n, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--secure-port=6443",
		"--advertise-address="+n.Host.IPv4.Addr().String(),
		"--client-ca-file="+pki+"/ca.crt", "--tls-cert-file="+pki+"/apiserver.crt",
		"--tls-private-key-file="+pki+"/apiserver.key",
		"--service-account-issuer=https://kubernetes.default.svc.cluster.local", "--service-account-key-file="+pki+
			"/sa.pub", "--service-account-signing-key-file="+pki+"/sa.key",
		"--service-cluster-ip-range=10.96.0.0/16", "--authorization-mode=Node,RBAC", "--anonymous-auth=false",
		"--disable-admission-plugins=ServiceAccount")
}

// authenticateAs makes the client authenticate with a certificate.
func (p *controlPlane) authenticateAs(file string) {
	p.Helper()
	own, err := tls.LoadX509KeyPair(filepath.Join(p.dir, file), filepath.Join(p.dir, file))
	p.Must(err)
	p.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{
		InsecureSkipVerify: true, Certificates: []tls.Certificate{own},
	}
}

// call sends a request to the API server behind the VIP and returns the response body.
func (p *controlPlane) call(method, path string, body io.Reader) (string, error) {
	request, err := http.NewRequest(method, "https://"+address+":6443"+path, body)
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/yaml")
	response, err := p.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode > 299 {
		err = errors.Join(err, fmt.Errorf("%s: %s", response.Status, text))
	}
	return string(text), err
}

func (p *controlPlane) awaitReady() {
	p.Helper()
	p.Await("an apiserver is ready at the address", func(context.Context) error {
		_, err := p.call(http.MethodGet, "/readyz", nil)
		return err
	})
}

// tryPod submits a pod as a dry run and returns the API server's objection, if any. It retries until a server responds,
// which takes a while after etcd has lost a member.
func (p *controlPlane) tryPod(pod []byte) (refusal error) {
	p.Helper()
	p.Await("an apiserver validates the pod", func(context.Context) error {
		_, refusal = p.call(http.MethodPost,
			"/api/v1/namespaces/kube-system/pods?dryRun=All&fieldValidation=Strict", bytes.NewReader(pod))
		if transportErr := (*url.Error)(nil); errors.As(refusal, &transportErr) {
			return refusal
		}
		return nil
	})
	return refusal
}

// measureFailover applies a fault to the holder, waits for another node to take over, and returns the downtime.
func (p *controlPlane) measureFailover(do func(holder *harness.Node) error) (former *harness.Node, took time.Duration) {
	p.Helper()
	p.awaitReady()
	former, err := p.Holder(p.Wait(), "apiserver")
	p.Must(err)
	last := time.Now()
	p.Must(do(former))
	p.Await("another node has the address, and its apiserver responds", func(ctx context.Context) error {
		if _, err := p.call(http.MethodGet, "/livez", nil); err != nil {
			return err
		}
		took = max(took, time.Since(last))
		last = time.Now()
		if holder, err := p.Holder(ctx, "apiserver"); err != nil || holder == former {
			return fmt.Errorf("holder = %v: %w", holder, err)
		}
		return nil
	})
	return former, took
}

func TestLongControlPlane(t *testing.T) {
	lab.Require(t)
	need.Tools(t, programs+"kube-apiserver", programs+"etcd", "openssl")
	p := &controlPlane{dir: t.TempDir(), apiservers: map[*harness.Node]*lab.Process{},
		Scenario: &harness.Scenario{T: t, Timeout: 2 * time.Minute, Cluster: harness.New(t, harness.Options{Nodes: 3})}}
	visitor, err := p.Lab.AddHost("visitor")
	p.Must(err)

	run := func(name string, args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(p.Wait(), name, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
	}
	run(programs+"kubeadm", "init", "phase", "certs", "all", "--cert-dir", p.dir+"/pki",
		"--control-plane-endpoint", address+":6443",
		"--apiserver-advertise-address", "10.9.0.1", "--kubernetes-version", "v1.34.3")
	p.client = visitor.HTTPClient(address+":6443", time.Second)
	p.client.Transport.(*http.Transport).DisableKeepAlives = true

	// kube-vip may leave a stale address behind.
	run("ip", "-n", filepath.Base(p.Nodes[1].Host.Namespace.Name), "address", "add", address+"/24", "dev", "eth0")
	specification := p.block("groups:")
	p.apply(specification)
	holder, err := p.Holder(p.Wait(), "apiserver")
	if err != nil {
		t.Fatalf("no node holds the VIP before the first API server runs, but the installation needs it: %v", err)
	}
	var peers []string
	for _, n := range p.Nodes {
		peers = append(peers, fmt.Sprintf("%s=http://%s:2380", n.Name, n.Host.IPv4.Addr()))
	}
	for _, n := range p.Nodes {
		ip := n.Host.IPv4.Addr().String()
		p.start(n, "etcd", "--name", n.Name, "--data-dir", filepath.Join(n.Host.Dir, "etcd"), "--initial-cluster",
			strings.Join(peers, ","),
			"--listen-peer-urls", "http://"+ip+":2380", "--initial-advertise-peer-urls", "http://"+ip+":2380",
			"--listen-client-urls", "http://127.0.0.1:2379", "--advertise-client-urls", "http://127.0.0.1:2379")
	}

	// These are the guide's steps for k3s and RKE2, in the worst case: the first server does not hold the VIP.
	first := p.Except(holder)[0]
	p.serve(first)
	p.Await("the first API server rejects the check", func(ctx context.Context) error {
		checks, err := p.checks(ctx)
		if err == nil && !strings.Contains(checks, "401") {
			err = errors.New(checks)
		}
		return err
	})
	run("bash", "-euc", p.block("openssl"))
	p.apply(regexp.MustCompile(`(?m)^ *http: .*\n`).ReplaceAllLiteralString(specification, p.block("certificate: ")[1:]))
	p.Must(p.AwaitHolder(p.Wait(), "apiserver", first))
	p.authenticateAs("apiserver.pem")
	p.awaitReady() // the other servers would now join through the VIP
	for _, n := range p.Except(first) {
		p.serve(n)
	}
	p.Await("every apiserver is healthy", func(ctx context.Context) error {
		checks, err := p.checks(ctx)
		if err == nil && strings.Count(checks, `"state": "ok"`) != 3 {
			err = errors.New(checks)
		}
		return err
	})

	killed, took := p.measureFailover(func(n *harness.Node) error { return p.apiservers[n].Kill() })
	t.Logf("an apiserver is killed: downtime %v", took)
	if took > 5*time.Second {
		t.Errorf("downtime = %v, want at most 5s", took)
	}
	p.serve(killed)
	cut, took := p.measureFailover(func(n *harness.Node) error { return n.Host.Cut() })
	t.Logf("a cable is cut: downtime %v", took)
	if took > 5*time.Second {
		t.Errorf("downtime = %v, want at most 5s", took)
	}
	p.Must(cut.Host.Repair())
	p.Must(p.AwaitHealthy(p.Wait()))

	pod, err := os.ReadFile("../../packaging/examples/vipd-pod.yaml")
	p.Must(err)
	p.awaitReady()
	if err := p.tryPod(pod); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("creating a pod with vipd's certificate = %v, want 403", err)
	}
	admin := strings.NewReplacer("/CN=vipd", "/O=system:masters/CN=admin", "apiserver.pem", "admin.pem")
	run("bash", "-euc", admin.Replace(p.block("openssl")))
	p.authenticateAs("admin.pem")
	if err := p.tryPod(pod); err != nil {
		t.Errorf("the static pod is not valid: %v", err)
	}
	for _, process := range p.apiservers {
		p.Must(process.Kill())
	}
	if _, err := p.Holder(p.Wait(), "apiserver"); err != nil {
		t.Errorf("the group has no holder while all apiservers are down: %v", err)
	}
	p.serve(p.Nodes[1])
	p.awaitReady()
}

// checks returns the output of `vipctl checks -o json`.
func (p *controlPlane) checks(ctx context.Context) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(p.bin(), "vipctl"), "checks", "-o", "json")
	cmd.Env = append(os.Environ(), "VIPD_SOCKET="+p.Nodes[0].Socket)
	out, err := cmd.CombinedOutput()
	return string(out), err
}
