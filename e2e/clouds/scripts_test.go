// Package clouds tests the attach scripts against fakes of the cloud APIs. No test calls a real provider.
package clouds

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/script"
	"vipd/e2e/need"
)

const (
	scripts = "../../packaging/attach/"
	ip      = "192.0.2.100"
	mac     = "00:00:00:00:00:00" // of lo
	here    = "here"
	there   = "there"
)

// cloud is a fake cloud API that routes one address.
type cloud struct {
	*http.ServeMux
	t       *testing.T
	address string
	takes   time.Duration // for each move

	mu       sync.Mutex
	at       string // where the address is routed: here, there, or "" for nowhere
	pending  string // the value of at once the move has ended
	doneAt   time.Time
	requests int // the moves that it has accepted
	refuse   int // number of requests to reject with 429
	endsIn   int // number of requests after which the move ends early, if positive
}

func newCloud(t *testing.T, provider func(*cloud)) *cloud {
	c := &cloud{ServeMux: http.NewServeMux(), t: t, address: ip, takes: 2 * time.Second, at: there}
	provider(c)
	return c
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refuse > 0 && !strings.Contains(strings.ToLower(r.URL.Path), "meta") && r.URL.Path != "/latest/api/token" {
		c.refuse--
		http.Error(w, `{"error": {"code": "rate_limit_exceeded"}}`, http.StatusTooManyRequests)
		return
	}
	if c.isMoving() && time.Now().After(c.doneAt) {
		c.at, c.pending = c.pending, ""
	}
	c.ServeMux.ServeHTTP(w, r)
	if c.endsIn--; c.endsIn == 0 {
		c.at, c.pending = c.pending, ""
	}
}

// move begins to reroute the address. The caller holds mu.
func (c *cloud) move(to string) {
	c.requests++
	c.pending, c.doneAt = to, time.Now().Add(c.takes)
}

func (c *cloud) isMoving() bool { return c.pending != "" }

// during returns one of two words for the state of a move.
func (c *cloud) during(moving, otherwise string) string {
	if c.isMoving() {
		return moving
	}
	return otherwise
}

func (c *cloud) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// serve responds to a pattern with fixed text.
func (c *cloud) serve(pattern, text string) {
	c.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) })
}

// body returns the value at a path of keys in the request's JSON body.
func (c *cloud) body(r *http.Request, keys ...string) string {
	text, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(text))
	var all any
	if err := json.Unmarshal(text, &all); err != nil {
		c.t.Errorf("%s %s: %v", r.Method, r.URL, err)
	}
	for _, key := range keys {
		object, _ := all.(map[string]any)
		all = object[key]
	}
	return fmt.Sprint(all)
}

// checkHeader fails the test unless the request has the given header.
func (c *cloud) checkHeader(r *http.Request, header, value string) {
	if got := r.Header.Get(header); got != value {
		c.t.Errorf("%s %s has %s %q, want %q", r.Method, r.URL, header, got, value)
	}
}

// script runs an attach script with the environment that vipd provides.
func (c *cloud) script(url, settings, name string, args ...string) (exit int, output string) {
	c.t.Helper()
	dir := c.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name),
		[]byte("metadata="+url+"\n"+strings.ReplaceAll(settings, "{URL}", url)), 0o600); err != nil {
		c.t.Fatal(err)
	}
	cmd := exec.Command(scripts+name, args...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "VIPD_ATTACH_SETTINGS=" + dir, "VIPD_GROUP=web", "VIPD_NODE=n1",
		"VIPD_INTERFACE=lo", "VIPD_ADDRESSES=" + c.address + "/24",
	}
	out, err := cmd.CombinedOutput()
	if failed := (*exec.ExitError)(nil); err != nil && !errors.As(err, &failed) {
		c.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

const (
	hetznerSettings   = `api={URL}/v1 token='a"b'`
	ovhSettings       = "api={URL}/1.0 application_key=ak application_secret='as s' consumer_key=ck service="
	openstackSettings = "export OS_AUTH_URL={URL}/identity OS_REGION_NAME=two OS_APPLICATION_CREDENTIAL_ID=id " +
		"OS_APPLICATION_CREDENTIAL_SECRET=secret"
)

// Each script finds out where the address is routed, and moves it with one request, even if the previous holder's move is still
// running. Its exit status distinguishes an address that is routed elsewhere from an API that fails.
func TestScripts(t *testing.T) {
	need.Tools(t, "curl")
	for name, c := range map[string]struct {
		command, settings string
		fake              func(*cloud)
	}{
		"hetzner":           {"hetzner", hetznerSettings, hetzner(ip)},
		"hetzner IPv6":      {"hetzner", hetznerSettings, at("2001:db8:0:1:5::7", hetzner("2001:db8:0:1::/64"))},
		"hetzner short /64": {"hetzner", hetznerSettings, at("2001:db8::a:b:c:d", hetzner("2001:db8::/64"))},
		"ovh":               {"ovh", ovhSettings + here, ovh(ip + "/32")},
		"ovh block":         {"ovh", ovhSettings + here, ovh("192.0.2.96/28")},
		"ovh public cloud":  {"ovh", ovhSettings + here + " project=p", ovhPublicCloud},
		"openstack":         {"openstack", openstackSettings, openstack},
		"google":            {"google", "api={URL}/compute/v1", google("123")},
		"google shared VPC": {"google", "api={URL}/compute/v1", google("77")},
		"aws":               {"aws", "api={URL}/", aws},
		"aws routes":        {"aws rtb-1", "api={URL}/", aws},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake := newCloud(t, c.fake)
			server := httptest.NewServer(fake)
			defer server.Close()
			run := func(verb, wantOutput string, want ...int) int {
				t.Helper()
				words := append(strings.Fields(c.command), verb)
				exit, output := fake.script(server.URL, c.settings, words[0], words[1:]...)
				if !slices.Contains(want, exit) || !strings.Contains(output, wantOutput) {
					t.Fatalf("%s: exit status %d, want %d:\n%s", verb, exit, want, output)
				}
				return exit
			}
			run("check", "", 1)
			fake.locked(func() { fake.refuse = 1 })
			run("attach", `HTTP 429: {"error": {"code": "rate_limit_exceeded"}}`, 2)

			fake.locked(func() { fake.move(there) })
			if run("attach", "", 0, script.ExitInProgress) == script.ExitInProgress {
				fake.locked(func() { fake.doneAt = time.Now().Add(time.Hour) }) // A script can take seconds on a busy machine.
				run("check", "", 1, script.ExitInProgress)
				fake.locked(func() { fake.doneAt = time.Now() })
			}
			run("check", "", 0)
			fake.locked(func() {
				if fake.requests != 2 {
					t.Errorf("the script has requested %d moves", fake.requests-1)
				}
			})
			server.Close()
			run("check", "onnect", 2)
		})
	}
}

// vipd takes "elsewhere" after "in progress" for a move that has failed. OVHcloud's script needs several requests to tell them apart.
func TestMoveEndsDuringACheck(t *testing.T) {
	need.Tools(t, "curl")
	for _, block := range []string{ip + "/32", "192.0.2.96/28"} {
		fake := newCloud(t, ovh(block))
		fake.takes = time.Hour
		server := httptest.NewServer(fake)
		defer server.Close()
		for requests, hasEnded := 1, true; hasEnded; requests++ {
			fake.locked(func() {
				fake.at, fake.endsIn = there, requests
				fake.move(here)
			})
			if exit, output := fake.script(server.URL, ovhSettings+here, "ovh", "check"); exit != 0 && exit != script.ExitInProgress {
				t.Errorf("%s, ending after %d requests: exit status %d: %s", block, requests, exit, output)
			}
			fake.locked(func() { hasEnded = !fake.isMoving() })
		}
	}
}

// The guide tells users to try a standby with `check`.
func TestAWSCheckNeedsARole(t *testing.T) {
	need.Tools(t, "curl")
	fake := newCloud(t, aws)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/iam/") {
			http.NotFound(w, r)
		} else {
			fake.ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	if exit, output := fake.script(server.URL, "api={URL}/", "aws", "check"); exit != 2 || !strings.Contains(output, "no IAM role") {
		t.Errorf("exit status %d: %s", exit, output)
	}
}

func TestOpenStackWithItsOwnCA(t *testing.T) {
	need.Tools(t, "curl")
	fake := newCloud(t, openstack)
	server := httptest.NewTLSServer(fake)
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	need.OK(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	if exit, output := fake.script(server.URL, openstackSettings+" OS_CACERT="+ca, "openstack", "check"); exit != 1 {
		t.Errorf("exit status %d: %s", exit, output)
	}
}

// A script refuses credentials that are world-readable.
func TestSettingsAreSecret(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "hetzner")
	if err := os.WriteFile(file, []byte("token=a"), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(scripts+"hetzner", "check")
	cmd.Env = append(os.Environ(), "VIPD_ATTACH_SETTINGS="+dir, "VIPD_ADDRESSES="+ip+"/24")
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "chmod 640 "+file) {
		t.Errorf("%v: %s", err, out)
	}
}

func TestJSON(t *testing.T) {
	for text, want := range map[string]string{
		`{"a": [{"b": "x\"y\\", "c": null}, 3], "d": {"e": "g/h=i"}, "t": true, "n": -1.5e3, "none": [], "z":{}}`: "" +
			"a/0/b=x\"y\\\na/0/c=null\na/1=3\nd/e=g/h=i\nt=true\nn=-1.5e3\n",
		"[]":                          "",
		"{\"a\":\n[1":                 "fails",
		"<html>busy":                  "fails",
		"":                            "fails",
		`["a`:                         "fails",
		`{"": "", "a": ["", "\\\""]}`: "=\na/0=\na/1=\\\"\n",
		`{"a": "b\nc"}`:               "a=b c\n",
	} {
		cmd := exec.Command("awk", "-f", scripts+"json.awk")
		cmd.Stdin = strings.NewReader(text + "\n")
		out, err := cmd.Output()
		if got := string(out); want != "fails" && (err != nil || got != want) || want == "fails" && err == nil {
			t.Errorf("%s: %v\n%s", text, err, got)
		}
	}
}
