package importer

import (
	"strings"
	"testing"
)

// Only commands with an exact equivalent become built-in checks.
func TestCommands(t *testing.T) {
	const script = "script /etc/vipd/scripts/chk: exec "
	for _, tt := range []struct{ command, want string }{
		{"killall -0 haproxy", "process haproxy"},
		{"/usr/bin/killall -0 nginx", "process nginx"},
		{"killall -s 0 -q nginx", "process nginx"},
		{"pidof haproxy", "process haproxy"},
		{"/bin/pidof -s mysqld", "process mysqld"},
		{"pgrep -x named", "process named"},
		{"pidof haproxy > /dev/null", "process haproxy"},
		{"killall -0 nginx >/dev/null 2>&1", "process nginx"},
		{"pkill -0 -x nginx", "process nginx"},
		{"/usr/bin/systemctl is-active --quiet nginx", "unit nginx.service"},
		{"systemctl -q is-active data.mount >/dev/null", "unit data.mount"},
		{"systemctl is-active a b", script + `systemctl is-active a b "$@"`},
		{"pgrep mysql", script + `pgrep mysql "$@"`}, // also mysqld
		{"pkill -0 nginx", script + `pkill -0 nginx "$@"`},
		{"pidof -x check.sh", script + `pidof -x check.sh "$@"`},
		{"killall -0 a b", script + `killall -0 a b "$@"`},
		{"killall -9 nginx", script + `killall -9 nginx "$@"`},
		{"pgrep -f worker", script + `pgrep -f worker "$@"`},
		{"curl -s http://127.0.0.1", script + `curl -s http://127.0.0.1 "$@"`}, // also with status 500
		{"curl -sf http://127.0.0.1", script + `curl -sf http://127.0.0.1 "$@"`},
		{"/etc/keepalived/check.sh", "script /etc/keepalived/check.sh"},
		{"/etc/vipd/scripts/check.sh a", "script /etc/vipd/scripts/check.sh a"},
		{"/bin/bash /etc/keepalived/check.sh 80", script + `/bin/bash /etc/keepalived/check.sh 80 "$@"`},
		{"</dev/tcp/127.0.0.1/80", "tcp 127.0.0.1:80"},
		{"/bin/bash -c </dev/tcp/localhost/443", "tcp localhost:443"},
		{"</run/alive", "script /etc/vipd/scripts/chk: </run/alive"},
		{"nc -z 10.0.0.1 22", "tcp 10.0.0.1:22"},
		{"/bin/nc -zv -w 2 localhost 80", "tcp localhost:80"},
		{"nc -w 1 10.0.0.1 22", script + `nc -w 1 10.0.0.1 22 "$@"`},
		{"/usr/bin/curl x | grep y", script + `/usr/bin/curl x '|' grep y "$@"`},
		{"/bin/test $STATE it's", script + `/bin/test '$STATE' 'it'\''s' "$@"`},
		{"sudo /bin/true", script + `sudo /bin/true "$@"`},
	} {
		c := check{name: "chk", command: strings.Fields(tt.command), target: &directive{Entry: &Entry{}}}
		c.finishScript()
		var got string
		switch s := c.state; {
		case s.Process != nil:
			got = "process " + s.Process.Name
		case s.Unit != "":
			got = "unit " + s.Unit
		case s.TCP != "":
			got = "tcp " + s.TCP
		default:
			got = strings.Join(append([]string{"script", s.Script.Path}, s.Script.Args...), " ")
			for _, f := range c.program.files([]string{""}) {
				got += ": " + strings.TrimSpace(strings.TrimPrefix(f.Text, "#!/bin/sh\n"))
			}
		}
		if got != tt.want {
			t.Errorf("%s\ngot  %s\nwant %s", tt.command, got, tt.want)
		}
	}
}
