package clouds

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// at changes the address of a fake.
func at(address string, provider func(*cloud)) func(*cloud) {
	return func(c *cloud) {
		c.address = address
		provider(c)
	}
}

// hetzner locks a floating IP while an action runs. listed is the form in which it lists the address.
func hetzner(listed string) func(*cloud) {
	ids := map[string]string{here: "42", there: "43"}
	return func(c *cloud) {
		c.serve("GET /hetzner/v1/metadata/instance-id", ids[here])
		c.HandleFunc("GET /v1/floating_ips", func(w http.ResponseWriter, r *http.Request) {
			c.checkHeader(r, "Authorization", `Bearer a"b`)
			if r.URL.Query().Get("page") == "1" {
				fmt.Fprint(w, `{"floating_ips": [{"id": 1, "ip": "192.0.2.10", "server": 42}], `+
					`"meta": {"pagination": {"page": 1, "next_page": 2}}}`)
				return
			}
			fmt.Fprintf(w, `{"floating_ips": [{"id": 2, "ip": %q, "server": %s, "dns_ptr": [{"ip": %q}]}], `+
				`"meta": {"pagination": {"page": 2, "next_page": null}}}`, listed, ids[c.at], c.address)
		})
		action := func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"action": {"id": 13, "status": %q, "error": null}}`, c.during("running", "success"))
		}
		c.HandleFunc("GET /v1/actions/13", action)
		c.HandleFunc("POST /v1/floating_ips/2/actions/assign", func(w http.ResponseWriter, r *http.Request) {
			if c.isMoving() {
				http.Error(w, `{"error": {"code": "locked"}}`, http.StatusLocked)
				return
			}
			if c.body(r, "server") == ids[here] {
				c.move(here)
			}
			w.WriteHeader(http.StatusCreated)
			action(w, r)
		})
	}
}

// handleSigned adds a handler of OVHcloud's API, whose clock is far from this machine's.
func (c *cloud) handleSigned(pattern string, handler http.HandlerFunc) {
	c.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		stamp := r.Header.Get("X-Ovh-Timestamp")
		if seconds, _ := strconv.Atoi(stamp); seconds < ovhTime-1 || seconds > ovhTime+60 {
			c.t.Errorf("the timestamp is %s", stamp)
		}
		sum := sha1.Sum([]byte(strings.Join([]string{"as s", "ck", r.Method, "http://" + r.Host + r.RequestURI, string(body), stamp}, "+")))
		c.checkHeader(r, "X-Ovh-Signature", "$1$"+hex.EncodeToString(sum[:]))
		c.checkHeader(r, "X-Ovh-Application", "ak")
		if r.Method == http.MethodPost && c.isMoving() {
			http.Error(w, `{"message": "a task is running"}`, http.StatusConflict)
			return
		}
		handler(w, r)
	})
}

const ovhTime = 1700000000

// ovh knows the address only by its block, and moves it in a task.
func ovh(block string) func(*cloud) {
	path := "/1.0/ip/" + strings.ReplaceAll(block, "/", "%2F")
	return func(c *cloud) {
		c.serve("GET /1.0/auth/time", strconv.Itoa(ovhTime))
		c.handleSigned("GET /1.0/ip", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "[%q]", block) })
		c.handleSigned("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"ip": %q, "type": "failover", "routedTo": {"serviceName": %q}}`, block, c.at)
		})
		c.handleSigned("GET "+path+"/task", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("status") == c.during("doing", "done") {
				fmt.Fprint(w, "[7]")
			} else {
				fmt.Fprint(w, "[]")
			}
		})
		c.handleSigned("POST "+path+"/move", func(w http.ResponseWriter, r *http.Request) {
			c.move(c.body(r, "to"))
			fmt.Fprint(w, `{"taskId": 7, "status": "init", "function": "genericMoveFloatingIp"}`)
		})
	}
}

func ovhPublicCloud(c *cloud) {
	const path = "/1.0/cloud/project/p/ip/failover"
	c.serve("GET /1.0/auth/time", strconv.Itoa(ovhTime))
	c.handleSigned("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `[{"id": "f-0", "ip": "192.0.2.10"}, {"id": "f-1", "ip": %q, "routedTo": %q, "status": %q}]`,
			ip, c.at, c.during("operationPending", "ok"))
	})
	c.handleSigned("POST "+path+"/f-1/attach", func(w http.ResponseWriter, r *http.Request) {
		c.move(c.body(r, "instanceId"))
		fmt.Fprint(w, `{"id": "f-1", "status": "operationPending"}`)
	})
}

// openstack has a port with several addresses. Its API changes a floating IP within the request.
func openstack(c *cloud) {
	c.HandleFunc("POST /identity/v3/auth/tokens", func(w http.ResponseWriter, r *http.Request) {
		if got := c.body(r, "auth", "identity", "application_credential", "secret"); got != "secret" {
			c.t.Errorf("secret %s", got)
		}
		url := "http://" + r.Host
		if r.TLS != nil {
			url = "https://" + r.Host
		}
		w.Header().Set("X-Subject-Token", "gAAA")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"token": {"catalog": [{"type": "identity", "endpoints": []}, {"type": "network", "endpoints": [
			{"interface": "public", "region": "one", "url": "%[1]s/wrong"}, {"interface": "admin", "region": "two", "url": "%[1]s/wrong"},
			{"interface": "public", "region": "two", "url": "%[1]s/network/"}]}]}}`, url)
	})
	c.HandleFunc("GET /network/v2.0/ports", func(w http.ResponseWriter, r *http.Request) {
		c.checkHeader(r, "X-Auth-Token", "gAAA")
		if r.URL.Query().Get("mac_address") != mac {
			http.NotFound(w, r)
		}
		fmt.Fprintf(w, `{"ports": [{"id": %q, "fixed_ips": [{"ip_address": "fd00::5"}, {"ip_address": "10.0.0.5"}, `+
			`{"ip_address": "10.0.0.6"}]}]}`, here)
	})
	c.HandleFunc("GET /network/v2.0/floatingips", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"floatingips": [{"id": "f-1", "floating_ip_address": %q, "port_id": %q}]}`, ip, c.at)
	})
	c.HandleFunc("PUT /network/v2.0/floatingips/f-1", func(w http.ResponseWriter, r *http.Request) {
		if c.body(r, "floatingip", "fixed_ip_address") != "10.0.0.5" {
			http.Error(w, `{"NeutronError": {"message": "the port has several fixed IPv4 addresses"}}`, http.StatusBadRequest)
			return
		}
		c.move(c.body(r, "floatingip", "port_id"))
		time.Sleep(c.takes)
		fmt.Fprint(w, `{"floatingip": {"status": "DOWN"}}`)
	})
}

// google has an instance in project 123. The owner of its network has a second one that uses the same address.
func google(owner string) func(*cloud) {
	const meta = "GET /computeMetadata/v1/"
	global := "/compute/v1/projects/" + owner + "/global"
	hopKey, hops := "nextHopIp", map[string]string{here: "10.0.0.2", there: "10.0.0.3"}
	if owner == "123" { // A route cannot name an instance of another project.
		hopKey, hops = "nextHopInstance", map[string]string{here: "projects/p/zones/z-a/instances/here", there: "instances/there"}
	}
	route := func(name, network, to string) map[string]string {
		return map[string]string{"name": name, "network": "https://www.googleapis.com" + global + "/networks/" + network, hopKey: hops[to]}
	}
	return func(c *cloud) {
		c.serve(meta+"project/project-id", "p")
		c.serve(meta+"instance/zone", "projects/123/zones/z-a")
		c.serve(meta+"instance/name", here)
		c.serve(meta+"instance/id", "4242")
		c.serve(meta+"instance/network-interfaces/0/ip", "10.0.0.2")
		c.serve(meta+"instance/network-interfaces/0/network", "projects/"+owner+"/networks/default")
		c.serve(meta+"instance/service-accounts/default/token", `{"access_token":"ya29.c","token_type":"Bearer"}`)
		operation := func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"name": "op-1", "status": %q}`, c.during("RUNNING", "DONE"))
		}
		c.HandleFunc("GET "+global+"/operations/op-1", operation)
		c.HandleFunc("GET "+global+"/routes", func(w http.ResponseWriter, r *http.Request) {
			c.checkHeader(r, "Authorization", "Bearer ya29.c")
			if want := `destRange="` + ip + `/32"`; r.URL.Query().Get("filter") != want {
				c.t.Errorf("filter %s", r.URL.Query().Get("filter"))
			}
			routes := []map[string]string{route("production-vip", "production", there)}
			if c.at != "" {
				routes = append(routes, route("to-"+c.at, "default", c.at))
			}
			json.NewEncoder(w).Encode(map[string][]map[string]string{"items": routes})
		})
		c.HandleFunc("DELETE "+global+"/routes/to-there", func(w http.ResponseWriter, r *http.Request) {
			c.at, c.pending = "", "" // The previous holder's unfinished move concerns the same route.
			operation(w, r)
		})
		c.HandleFunc("POST "+global+"/routes", func(w http.ResponseWriter, r *http.Request) {
			if c.body(r, hopKey) != hops[here] || c.at != "" {
				http.Error(w, `{"error": {"message": "invalid next hop"}}`, http.StatusBadRequest)
				return
			}
			c.move(here)
			operation(w, r)
		})
	}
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
