// Package clouds tests the attach scripts against fakes of the cloud APIs. No test calls a real provider.
package clouds

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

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
	t *testing.T

	mu      sync.Mutex
	at      string // where the address is routed: here, there, or "" for nowhere
	pending string // the value of at once a change takes effect
	after   int    // requests until the pending change takes effect
	refuse  int    // number of requests to reject with 429
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refuse > 0 && !strings.Contains(r.URL.Path, "meta") {
		c.refuse--
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprintln(w, `{"error": {"code": "rate_limit_exceeded"}}`)
		return
	}
	c.after--
	if c.after == 0 {
		c.at = c.pending
	}
	c.ServeMux.ServeHTTP(w, r)
}

// move reroutes the address three requests later, because real clouds apply changes asynchronously.
func (c *cloud) move(to string) {
	c.pending = to
	c.after = 3
}

// serve responds to a pattern with fixed text.
func (c *cloud) serve(pattern, text string) {
	c.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) })
}

// body returns the value at a path of keys in the request's JSON body.
func (c *cloud) body(r *http.Request, keys ...string) string {
	var all any
	if err := json.NewDecoder(r.Body).Decode(&all); err != nil {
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
		"VIPD_INTERFACE=lo", "VIPD_ADDRESSES=" + ip + "/24",
	}
	out, err := cmd.CombinedOutput()
	if failed := (*exec.ExitError)(nil); err != nil && !errors.As(err, &failed) {
		c.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// Each script detects where the address is routed and attaches it to this host. Its exit status distinguishes an
// address that is routed elsewhere from an API that fails.
func TestScripts(t *testing.T) {
	need.Tools(t, "curl")
	for _, c := range []struct {
		name     string
		args     []string
		settings string
		fake     func(*cloud)
	}{
		{"hetzner", nil, `api={URL}/v1 token='a"b'`, hetzner},
		{"ovh", nil, "api={URL}/1.0 application_key=ak application_secret='as s' consumer_key=ck service=" + here, ovh},
		{
			"openstack", nil,
			"export OS_AUTH_URL={URL}/identity OS_REGION_NAME=two OS_APPLICATION_CREDENTIAL_ID=id " +
				"OS_APPLICATION_CREDENTIAL_SECRET=secret", openstack,
		},
		{"google", nil, "api={URL}/compute/v1", google},
		{"aws", nil, "api={URL}/", aws},
		{"aws", []string{"rtb-1"}, "api={URL}/", aws},
	} {
		t.Run(strings.Join(append([]string{c.name}, c.args...), "_"), func(t *testing.T) {
			t.Parallel()
			fake := &cloud{ServeMux: http.NewServeMux(), t: t, at: there}
			c.fake(fake)
			server := httptest.NewServer(fake)
			defer server.Close()
			run := func(verb string, want int, wantOutput string) {
				t.Helper()
				exit, output := fake.script(server.URL, c.settings, c.name, append(c.args, verb)...)
				if exit != want || !strings.Contains(output, wantOutput) {
					t.Fatalf("%s: exit status %d, want %d:\n%s", verb, exit, want, output)
				}
			}
			awaitAttached := func() {
				t.Helper()
				for range 4 {
					if exit, _ := fake.script(server.URL, c.settings, c.name, append(c.args, "check")...); exit == 0 {
						return
					}
				}
				run("check", 0, "")
			}
			run("check", 1, "")
			run("attach", 0, "")
			awaitAttached()
			run("attach", 0, "") // as a restarted daemon does
			awaitAttached()
			fake.at = there // A delayed call from the previous holder takes effect.
			run("check", 1, "")
			fake.refuse = 1
			run("attach", 2, "HTTP 429: {\"error\": {\"code\": \"rate_limit_exceeded\"}}")
			run("attach", 0, "")
			awaitAttached()
			server.Close()
			run("check", 2, "onnect")
		})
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
		"[]":            "",
		"{\"a\":\n[1":   "fails",
		"<html>busy":    "fails",
		"":              "fails",
		`{"a": "b\nc"}`: "a=b c\n",
	} {
		cmd := exec.Command("awk", "-f", scripts+"json.awk")
		cmd.Stdin = strings.NewReader(text)
		out, err := cmd.Output()
		if got := string(out); want != "fails" && (err != nil || got != want) || want == "fails" && err == nil {
			t.Errorf("%s: %v\n%s", text, err, got)
		}
	}
}

func hetzner(c *cloud) {
	ids := map[string]string{here: "42", there: "43"}
	c.serve("GET /hetzner/v1/metadata/instance-id", ids[here])
	c.HandleFunc("GET /v1/floating_ips", func(w http.ResponseWriter, r *http.Request) {
		c.checkHeader(r, "Authorization", `Bearer a"b`)
		if r.URL.Query().Get("page") == "1" {
			fmt.Fprint(w, `{"floating_ips": [{"id": 1, "ip": "192.0.2.10", "server": 42}], `+
				`"meta": {"pagination": {"page": 1, "next_page": 2}}}`)
			return
		}
		fmt.Fprintf(w, `{"floating_ips": [{"id": 2, "ip": %q, "server": %s, "dns_ptr": [{"ip": %q}]}], `+
			`"meta": {"pagination": {"page": 2, "next_page": null}}}`, ip, ids[c.at], ip)
	})
	c.HandleFunc("POST /v1/floating_ips/2/actions/assign", func(w http.ResponseWriter, r *http.Request) {
		if got := c.body(r, "server"); got == ids[here] {
			c.move(here)
		}
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, `{"action": {"id": 13, "status": "running", "error": null}}`)
	})
}

func ovh(c *cloud) {
	c.serve("GET /1.0/auth/time", "1700000000")
	signed := func(r *http.Request) *http.Request {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		sum := sha1.Sum([]byte(strings.Join([]string{
			"as s", "ck", r.Method, "http://" + r.Host + r.URL.EscapedPath(), string(body), "1700000000",
		}, "+")))
		c.checkHeader(r, "X-Ovh-Signature", "$1$"+hex.EncodeToString(sum[:]))
		c.checkHeader(r, "X-Ovh-Application", "ak")
		return r
	}
	c.HandleFunc("GET /1.0/ip/{block}", func(w http.ResponseWriter, r *http.Request) {
		if signed(r).PathValue("block") != ip+"/32" {
			http.NotFound(w, r)
		}
		fmt.Fprintf(w, `{"ip": "%s/32", "type": "failover", "routedTo": {"serviceName": %q}}`, ip, c.at)
	})
	c.HandleFunc("POST /1.0/ip/{block}/move", func(w http.ResponseWriter, r *http.Request) {
		c.move(c.body(signed(r), "to"))
		fmt.Fprint(w, `{"taskId": 7, "status": "init", "function": "genericMoveFloatingIp"}`)
	})
}

func openstack(c *cloud) {
	c.HandleFunc("POST /identity/v3/auth/tokens", func(w http.ResponseWriter, r *http.Request) {
		if got := c.body(r, "auth", "identity", "application_credential", "secret"); got != "secret" {
			c.t.Errorf("secret %s", got)
		}
		w.Header().Set("X-Subject-Token", "gAAA")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"token": {"catalog": [{"type": "identity", "endpoints": []}, {"type": "network", "endpoints": [
			{"interface": "public", "region": "one", "url": "http://%[1]s/wrong"}, {"interface": "admin", "region": "two", "url": "http://%[1]s/wrong"},
			{"interface": "public", "region": "two", "url": "http://%[1]s/network/"}]}]}}`, r.Host)
	})
	c.HandleFunc("GET /network/v2.0/ports", func(w http.ResponseWriter, r *http.Request) {
		c.checkHeader(r, "X-Auth-Token", "gAAA")
		if r.URL.Query().Get("mac_address") != mac {
			http.NotFound(w, r)
		}
		fmt.Fprintf(w, `{"ports": [{"id": %q}]}`, here)
	})
	c.HandleFunc("GET /network/v2.0/floatingips", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"floatingips": [{"id": "f-1", "floating_ip_address": %q, "port_id": %q}]}`, ip, c.at)
	})
	c.HandleFunc("PUT /network/v2.0/floatingips/f-1", func(w http.ResponseWriter, r *http.Request) {
		c.move(c.body(r, "floatingip", "port_id"))
		fmt.Fprint(w, `{"floatingip": {"status": "DOWN"}}`)
	})
}

// google fakes a Shared VPC: project 77 owns the network, and has a second network that uses the same address.
func google(c *cloud) {
	const (
		meta    = "GET /computeMetadata/v1/"
		global  = "/compute/v1/projects/77/global"
		running = `{"name": "op-1", "status": "RUNNING"}`
	)
	c.serve(meta+"project/project-id", "p")
	c.serve(meta+"instance/zone", "projects/123/zones/z-a")
	c.serve(meta+"instance/name", here)
	c.serve(meta+"instance/id", "4242")
	c.serve(meta+"instance/network-interfaces/0/network", "projects/77/networks/default")
	c.serve(meta+"instance/service-accounts/default/token", `{"access_token":"ya29.c","token_type":"Bearer"}`)
	c.serve("GET "+global+"/operations/op-1", `{"name": "op-1", "status": "DONE"}`)
	route := func(name, network, instance string) map[string]string {
		const projects = "https://www.googleapis.com/compute/v1/projects/"
		return map[string]string{
			"name":            name,
			"network":         projects + "owner/global/networks/" + network,
			"nextHopInstance": projects + "p/zones/z-a/instances/" + instance,
		}
	}
	c.HandleFunc("GET "+global+"/routes", func(w http.ResponseWriter, r *http.Request) {
		c.checkHeader(r, "Authorization", "Bearer ya29.c")
		if want := `destRange="` + ip + `/32"`; r.URL.Query().Get("filter") != want {
			c.t.Errorf("filter %s", r.URL.Query().Get("filter"))
		}
		routes := []map[string]string{route("production-vip", "production", "other")}
		if c.at != "" {
			routes = append(routes, route("to-"+c.at, "default", c.at))
		}
		json.NewEncoder(w).Encode(map[string]any{"items": routes})
	})
	c.HandleFunc("DELETE "+global+"/routes/{name}", func(w http.ResponseWriter, r *http.Request) {
		if name := r.PathValue("name"); name != "to-there" {
			c.t.Errorf("deleted the unrelated route %s", name)
		}
		c.at = ""
		fmt.Fprint(w, running)
	})
	c.HandleFunc("POST "+global+"/routes", func(w http.ResponseWriter, r *http.Request) {
		if got := c.body(r, "nextHopInstance"); got != "projects/p/zones/z-a/instances/"+here {
			c.t.Errorf("next hop %s", got)
		}
		c.move(here)
		fmt.Fprint(w, running)
	})
}

const routeTablesResponse = `<DescribeRouteTablesResponse>
 <routeTableSet>
  <item>
   <routeSet>
    <item>
     <destinationCidrBlock>192.0.0.0/16</destinationCidrBlock>
     <gatewayId>local</gatewayId>
    </item>
    <item>
     <destinationCidrBlock>%s/32</destinationCidrBlock>
     <networkInterfaceId>eni-%s</networkInterfaceId>
    </item>
   </routeSet>
  </item>
 </routeTableSet>
</DescribeRouteTablesResponse>`

func aws(c *cloud) {
	const meta = "/latest/meta-data/"
	c.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, r *http.Request) {
		c.checkHeader(r, "X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		fmt.Fprint(w, "t0ken==")
	})
	for path, text := range map[string]string{
		"network/interfaces/macs/" + mac + "/interface-id": "eni-here",
		"placement/region":          "eu-west-1",
		"services/domain":           "amazonaws.com",
		"iam/security-credentials/": "vipd",
		"iam/security-credentials/vipd": "{\n  \"Code\" : \"Success\",\n  \"AccessKeyId\" : \"ASIA1\",\n" +
			"  \"SecretAccessKey\" : \"s/e+c\",\n  \"Token\" : \"IQoJ//+=\"\n}",
	} {
		c.HandleFunc("GET "+meta+path, func(w http.ResponseWriter, r *http.Request) {
			c.checkHeader(r, "X-Aws-Ec2-Metadata-Token", "t0ken==")
			io.WriteString(w, text)
		})
	}
	c.HandleFunc("GET "+meta+"network/interfaces/macs/"+mac+"/local-ipv4s", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "192.0.2.10")
		if c.at == here {
			fmt.Fprint(w, "\n"+ip)
		}
	})
	c.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		want := signature(r, body, "s/e+c")
		got := r.Header.Get("Authorization")
		if !strings.HasSuffix(got, "Signature="+want) || !strings.Contains(got, "x-amz-security-token") {
			c.t.Errorf("signed by %s, want %s", got, want)
			w.WriteHeader(http.StatusForbidden)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		switch action := r.FormValue("Action"); action {
		case "DescribeRouteTables":
			fmt.Fprintf(w, routeTablesResponse, ip, c.at)
		case "ReplaceRoute", "AssignPrivateIpAddresses":
			rightAddress := r.FormValue("PrivateIpAddress.1") == ip && r.FormValue("AllowReassignment") == "true"
			if action == "ReplaceRoute" {
				rightAddress = r.FormValue("DestinationCidrBlock") == ip+"/32"
			}
			if r.FormValue("NetworkInterfaceId") != "eni-here" || !rightAddress {
				c.t.Errorf("unexpected parameters: %v", r.Form)
			}
			c.move(here)
		default:
			c.t.Errorf("action %q", action)
		}
	})
}

// signature computes the AWS Signature Version 4 of a request.
func signature(r *http.Request, body []byte, secret string) string {
	part := regexp.MustCompile(`Credential=[^/]+/(.*), ?SignedHeaders=(.*), ?Signature=`).FindStringSubmatch(
		r.Header.Get("Authorization"))
	if part == nil {
		return "none"
	}
	hash := func(data []byte) string {
		sum := sha256.Sum256(data)
		return hex.EncodeToString(sum[:])
	}
	request := r.Method + "\n" + r.URL.EscapedPath() + "\n" + r.URL.RawQuery + "\n"
	for name := range strings.SplitSeq(part[2], ";") {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		if value == "" {
			return "none, because the signed header " + name + " was not sent"
		}
		request += name + ":" + value + "\n"
	}
	request += "\n" + part[2] + "\n" + hash(body)
	key := []byte("AWS4" + secret)
	sign := func(text string) {
		code := hmac.New(sha256.New, key)
		code.Write([]byte(text))
		key = code.Sum(nil)
	}
	for scope := range strings.SplitSeq(part[1], "/") {
		sign(scope)
	}
	sign("AWS4-HMAC-SHA256\n" + r.Header.Get("X-Amz-Date") + "\n" + part[1] + "\n" + hash([]byte(request)))
	return hex.EncodeToString(key)
}
