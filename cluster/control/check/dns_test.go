package check

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"vipd/cluster/core/state"
)

// startNameServer returns the address of a server that has an A record for up.example, and ignores silent.example.
func startNameServer(t *testing.T) string {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan struct{})
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(reply), NotifyStartedFunc: func() { close(started) }}
	go func() { _ = server.ActivateAndServe() }()
	<-started
	t.Cleanup(func() { _ = server.Shutdown() })
	return conn.LocalAddr().String()
}

func reply(w dns.ResponseWriter, query *dns.Msg) {
	response := new(dns.Msg).SetReply(query)
	switch q := query.Question[0]; {
	case q.Name == "silent.example.":
		return
	case q.Name != "up.example.":
		response.Rcode = dns.RcodeServerFailure
	case q.Qtype == dns.TypeA:
		header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		response.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(192, 0, 2, 1)}}
	}
	_ = w.WriteMsg(response)
}

func TestDNS(t *testing.T) {
	server := startNameServer(t)
	for _, tt := range []struct {
		check   state.DNSCheck
		timeout time.Duration
		failure string
	}{
		{state.DNSCheck{Name: "up.example", Server: server, Type: "A"}, time.Minute, ""},
		{state.DNSCheck{Name: "up.example", Server: server, Type: "AAAA"}, time.Minute, "got no AAAA record for up.example"},
		{state.DNSCheck{Name: "down.example", Server: server, Type: "A"}, time.Minute, "got SERVFAIL for down.example"},
		{state.DNSCheck{Name: "up.example", Server: "127.0.0.1:1", Type: "A"}, time.Minute, "connection refused"},
		{state.DNSCheck{Name: "silent.example", Server: server, Type: "A"}, 10 * time.Millisecond, "timed out"},
	} {
		taskOf(state.Check{Timeout: tt.timeout}, dnsRunner(tt.check)).runOnce(t.Context(), func(o outcome) {
			if o.OK != (tt.failure == "") || !strings.Contains(o.Text, tt.failure) {
				t.Errorf("%+v: got %+v, want the failure %q", tt.check, o, tt.failure)
			}
		})
	}
}
