package systemd

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// formForGuide returns the cluster that the guides assume: the README's, without a firewall, nginx or a specification.
// The hosts' apt cache has the packages that the guides install.
func formForGuide(t *testing.T) *scenario {
	s := newScenario(t, debianForGuides, builtPackage(t))
	s.Timeout = 10 * time.Minute // Installing PostgreSQL is slow on a busy machine.
	s.each((*host).boot)
	s.each(func(h *host) { h.run("nft flush ruleset") })
	example := s.example().before("Define the VIP")
	example.text = strings.ReplaceAll(example.text, "apt install -y nginx", "apt install -y")
	example.follow()
	return s
}

func TestLongNginxGuide(t *testing.T) {
	formForGuide(t).page("docs/guides/nginx.md").follow()
}

func TestLongHAProxyGuide(t *testing.T) {
	s := formForGuide(t)
	s.hosts[2].run(`set -e
		apt install -y nginx
		ip address add 192.168.1.21/24 dev eth0
		ip address add 192.168.1.22/24 dev eth0`)
	s.page("docs/guides/haproxy.md").follow()
}

// The guide ends by checking that the VIP leads to a primary after a switchover. The primary then crashes, and a
// psql that waits for a query must learn of that, which would take two hours with libpq's defaults.
func TestLongPatroniGuide(t *testing.T) {
	s := formForGuide(t)
	s.page("docs/guides/patroni.md").follow()
	s.hosts[0].expect("curl -s http://192.168.1.100:8008/primary", regexp.MustCompile(`"timeline": 2`))

	primary, replica, client := s.hosts[0], s.hosts[1], s.hosts[2]
	if !strings.Contains(primary.run("ip address"), "192.168.1.100/") {
		primary, replica = replica, primary
	}
	replica.expect("curl -s http://127.0.0.1:8008/replica", regexp.MustCompile(`"state": "running".*"role": "replica"`))
	client.run(interactiveShell + `apt install -y postgresql
		systemd-run --unit=query --setenv=PGPASSWORD=change-me psql -h 192.168.1.100 -U postgres -c 'select pg_sleep(3600)'`)
	// The holder lists its connections once per second.
	primary.expect(`runuser -u postgres -- psql -Atc "select count(*) from pg_stat_activity `+
		`where wait_event = 'PgSleep' and now() - query_start > '2 s'"`, regexp.MustCompile(`(?m)^1$`))
	primary.powerOff()
	client.expect("journalctl --unit=query", regexp.MustCompile("connection to server was lost"))
}

func TestLongMailGuide(t *testing.T) {
	s := formForGuide(t)
	relay := s.hosts[2]
	relay.run(interactiveShell + `apt install -y postfix
		postconf mydestination=example.net
		systemctl restart postfix`)
	s.each(func(h *host) { h.run("echo " + relay.own + " mail.example.net >>/etc/hosts") })
	s.page("docs/guides/mail.md").follow()
	relay.expect("cat /var/mail/root", regexp.MustCompile("Subject: host2 now holds web"))
}

const servicesGuide = "docs/guides/services.md"

func TestLongServiceGuide(t *testing.T) {
	s := formForGuide(t)
	s.document(servicesGuide, "## Example: nginx").follow()
	s.hosts[1].run("vipctl drill --yes web")
	s.hosts[1].expect("systemctl is-active nginx || true", regexp.MustCompile("^inactive"))
}

// A primary that returns after a failover has lost rows. It must not get the address back when the new primary reboots.
func TestLongPostgreSQLGuide(t *testing.T) {
	s := formForGuide(t)
	s.document(servicesGuide, "## Example: PostgreSQL").follow()
	s.Timeout = waitTimeout
	s.each(func(h *host) { h.run("systemctl disable nftables") })
	first, second := s.hosts[0], s.hosts[1]
	const (
		psql       = "runuser -u postgres -- psql -Atc "
		count      = psql + "'select count(*), pg_is_in_recovery() from rows'"
		hasAddress = "ip -o address | grep -qF 192.168.1.100/"
	)
	first.run(psql + "'create table rows as select generate_series(1, 100)'")
	second.expect(count, regexp.MustCompile(`^100\|t`))

	first.powerOff()
	second.run("until " + hasAddress + "; do sleep .1; done; " + psql + "'insert into rows select generate_series(101, 1000)'")
	first.boot()
	first.expect("vipctl status || true", regexp.MustCompile("host1 may not hold db again"))
	second.run("! vipctl drain --dry-run host2")
	second.reboot()
	second.run("until " + hasAddress + "; do sleep .1; done")
	second.expect(count, regexp.MustCompile(`^1000\|f`))
	if events := second.run("vipctl events"); strings.Contains(events, "host2 → host1") {
		s.Errorf("the stale host has had the group:\n%s", events)
	}

	s.document(servicesGuide, "## Bring a former primary back").follow()
	second.run("vipctl status --wait && " + psql + "'insert into rows values (0)' && vipctl move db host1")
	first.expect(count, regexp.MustCompile(`^1001\|f`))
}

func TestLongPrometheusGuide(t *testing.T) {
	s := formForGuide(t)
	s.page("docs/guides/prometheus.md").follow()
	s.hosts[2].expect("curl -s http://localhost:9090/api/v1/rules", regexp.MustCompile("VipdNoQuorum"))
}
