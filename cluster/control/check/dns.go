package check

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/miekg/dns"

	"vipd/cluster/core/state"
)

// dnsRunner sends one query over UDP, and checks that the response has a record. The host's resolver is not involved, so
// neither /etc/hosts nor another server can reply in place of the one that is tested.
func dnsRunner(d state.DNSCheck) runFunc {
	return func(ctx context.Context) outcome {
		response, err := exchange(ctx, d)
		switch {
		case err != nil:
			return failed(err)
		case response.Rcode != dns.RcodeSuccess:
			return outcome{Text: fmt.Sprintf("got %s for %s", dns.RcodeToString[response.Rcode], d.Name)}
		case len(response.Answer) == 0 && !response.Truncated:
			return outcome{Text: fmt.Sprintf("got no %s record for %s", d.Type, d.Name)}
		}
		return outcome{OK: true}
	}
}

func exchange(ctx context.Context, d state.DNSCheck) (*dns.Msg, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "udp", d.HostPort())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // The client would wait for its own timeout.

	client := dns.Client{Timeout: noTimeout}
	query := new(dns.Msg).SetQuestion(dns.Fqdn(d.Name), dns.StringToType[d.Type])
	response, _, err := client.ExchangeWithConn(query, &dns.Conn{Conn: conn})
	return response, err
}

// noTimeout is longer than the timeout of any check.
const noTimeout = 2 * time.Hour
