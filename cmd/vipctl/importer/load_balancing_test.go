package importer

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"vipd/e2e/need"
)

// balancer is a configuration for two directors that are real servers, too.
const balancer = `global_defs {
	notification_email {
		admin@example.com
	}
	vrrp_version 2
	lvs_sync_daemon eth0 VI_1
}
$PORT=80
virtual_server 192.0.2.10 $PORT {
	delay_loop 6
	lb_algo rr
	lb_kind DR
	protocol TCP
	@other quorum 2
	real_server 192.0.2.2 $PORT { # itself
		weight 1
		HTTP_GET {
			url {
				path "/a b"
				status_code 200
			}
			connect_timeout 3
		}
	}
}
`

// The load balancing part is written to a configuration that keepalived accepts by itself.
func TestLoadBalancingStaysWithKeepalived(t *testing.T) {
	file := write(t, map[string]string{"k.conf": balancer + withInstance("")}) + "/k.conf"
	r, err := Import(Source{File: file, ID: "main"})
	if err != nil || len(r.Rest) != 1 {
		t.Fatalf("%v, %v", r.Rest, err)
	}
	expect(t, render(t, r), "guard: arp", "warning: keepalived must keep running for load balancing",
		"virtual_server 192.0.2.10 80: translated", "!real_server")
	expect(t, r.Rest[0].Text, "--check", "admin@example.com", "virtual_server 192.0.2.10 80 {\n    delay_loop 6\n",
		`path "/a b"`, "!vrrp", "!lvs_sync_daemon", "!quorum", "!$")

	need.Tools(t, "keepalived")
	rest := filepath.Join(t.TempDir(), "rest.conf")
	if err := os.WriteFile(rest, []byte(r.Rest[0].Text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("keepalived", "--config-test", "--check", "--use-file", rest).CombinedOutput(); err != nil {
		t.Errorf("keepalived rejects the configuration: %v: %s\n%s", err, out, r.Rest[0].Text)
	}
}

// With NAT the real servers do not have the virtual IP, so the fence can block all of its traffic.
func TestGuardOfDirectRouting(t *testing.T) {
	for _, tt := range []struct {
		text string
		arp  bool
	}{
		{balancer, true},
		{strings.Replace(balancer, "DR", "NAT", 1), false},
		{strings.Replace(balancer, "192.0.2.10", "192.0.2.11", 1), false},
		{strings.Replace(balancer, "192.0.2.10 $PORT", "fwmark 1", 1), true},
		{strings.Replace(balancer, "192.0.2.10 $PORT", "group G", 1) + "virtual_server_group G {\n192.0.2.10 80\n}\n", true},
		{"", false},
	} {
		if got := strings.Contains(importText(t, tt.text+withInstance("")), "guard: arp"); got != tt.arp {
			t.Errorf("has `guard: arp` = %t, want %t:\n%s", got, tt.arp, tt.text)
		}
	}
}
