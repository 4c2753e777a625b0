package nodefile

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"vipd/bond"
)

var byText = cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{})

func TestParse(t *testing.T) {
	got, err := Parse("f", []byte(`
node: db-1.example
listen: 2001:db8::1
gossip_port: 1
cluster_port: 65535
data_dir: /srv/vipd
socket: /tmp/s
socket_owner: www-data
socket_group: "33"
socket_mode: "0666"
command_group: adm
fence: none
realtime: false
script_dirs: [/srv/checks, /usr/lib/checks]
script_user: nobody
log: {level: debug, format: json}
`))
	if err != nil {
		t.Fatal(err)
	}
	want := File{
		Node: "db-1.example", Listen: []netip.Addr{netip.MustParseAddr("2001:db8::1")}, GossipPort: 1, ClusterPort: 65535,
		DataDir: "/srv/vipd", Socket: "/tmp/s", SocketOwner: "www-data", SocketGroup: "33", SocketMode: "0666",
		CommandGroup: "adm", Fence: FenceNone,
		ScriptDirs: []string{"/srv/checks", "/usr/lib/checks"}, ScriptUser: "nobody",
		Log: Log{Level: "debug", Format: "json"},
	}
	if diff := cmp.Diff(want, got, byText); diff != "" {
		t.Errorf("Parse (-want +got):\n%s", diff)
	}
}

func TestParseKeepsDefaults(t *testing.T) {
	want := Defaults()
	want.Log.Format = "json"
	got, err := Parse("f", []byte("log:\n  format: json\n"))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, byText); diff != "" {
		t.Errorf("Parse (-want +got):\n%s", diff)
	}
}

func TestParseRejectsInvalidFiles(t *testing.T) {
	const listenRemedy = "use one of the host's own unicast addresses"
	tests := []struct{ name, in, want string }{
		{
			"unknown key", "nodes: a",
			"f:1: nodes: unknown key: did you mean `node`? known keys: node, listen, advertise, gossip_port, " +
				"cluster_port, data_dir, socket, socket_owner, socket_group, socket_mode, command_group, labels, " +
				"witness, fence, realtime, script_dirs, script_user, services, log, http, cluster, bonds",
		},
		{"unknown key of log", "log: {lvl: info}", "f:1: log.lvl: unknown key: known keys: level, format"},
		{"key twice", "node: a\nnode: b", "f:2: node: is also on line 1: keep one of them"},
		{
			"node with an underscore", "node: node_1",
			"f:1: node: \"node_1\" is not a node name: " +
				"use at most 63 letters, digits, `-` and `.`, as in node1 or db-2.example",
		},
		{"node without a name", "node:", "f:1: node: has no value: give it one or remove the line"},
		{
			"listen with a port", "listen: 10.0.0.1:7956",
			"f:1: listen: 10.0.0.1:7956 is not an address: " +
				"write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port",
		},
		{
			"listen with a prefix", "listen: 10.0.0.1/24",
			"f:1: listen: 10.0.0.1/24 is not an address: write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port",
		},
		{
			"listen by name", "listen: node1",
			"f:1: listen: node1 is not an address: write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port",
		},
		{
			"listen on the wildcard", "listen: 0.0.0.0",
			"f:1: listen: other nodes cannot reach a host at 0.0.0.0: " + listenRemedy,
		},
		{
			"listen on the IPv6 wildcard", "listen: '::'",
			"f:1: listen: other nodes cannot reach a host at ::: " + listenRemedy,
		},
		{
			"listen on multicast", "listen: 224.0.0.18",
			"f:1: listen: other nodes cannot reach a host at 224.0.0.18: " + listenRemedy,
		},
		{
			"listen on broadcast", "listen: 255.255.255.255",
			"f:1: listen: other nodes cannot reach a host at 255.255.255.255: " + listenRemedy,
		},
		{
			"listen on a link-local address", "listen: fe80::1",
			"f:1: listen: other nodes cannot reach a host at fe80::1: " + listenRemedy,
		},
		{
			"listen with a zone", "listen: fe80::1%eth0",
			"f:1: listen: fe80::1%eth0 is not an address: " +
				"write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port",
		},
		{
			"listen mapped", "listen: ::ffff:10.0.0.1",
			"f:1: listen: other nodes cannot reach a host at ::ffff:10.0.0.1: " + listenRemedy,
		},
		{"listen twice", "listen: [10.0.0.1, 10.0.0.1]", "f:1: listen: has 10.0.0.1 twice: list each address once"},
		{
			"listen on loopback too", "listen: [10.0.0.1, 127.0.0.1]",
			"f:1: listen: has a loopback address beside others: remove it, because other nodes cannot reach it",
		},
		{
			"listen on too many", "listen: [" + strings.Repeat("10.0.0.1, ", 9) + "]",
			"f:1: listen: has 9 addresses: use at most 8",
		},
		{"port 0", "gossip_port: 0", "f:1: gossip_port: 0 is out of range: use 1 to 65535"},
		{"port too high", "cluster_port: 65536", "f:1: cluster_port: 65536 is out of range: use 1 to 65535"},
		{"port is text", "cluster_port: raft", "f:1: cluster_port: `raft` is not an integer: write decimal digits"},
		{
			"same port", "gossip_port: 7000\ncluster_port: 7000",
			"f:2: cluster_port: `gossip_port` and `cluster_port` are both 7000: use different ports",
		},
		{
			"port equals the other's default", "gossip_port: 7957",
			"f:1: gossip_port: `gossip_port` and `cluster_port` are both 7957: use different ports",
		},
		{
			"relative directory", "data_dir: lib/vipd",
			"f:1: data_dir: \"lib/vipd\" is not a plain absolute path: write it like /var/lib/vipd",
		},
		{
			"empty directory", "data_dir: ''",
			"f:1: data_dir: \"\" is not a plain absolute path: write it like /var/lib/vipd",
		},
		{
			"root directory", "data_dir: /",
			"f:1: data_dir: \"/\" is not a plain absolute path: write it like /var/lib/vipd",
		},
		{
			"directory with a slash", "data_dir: /srv/../vipd/",
			"f:1: data_dir: \"/srv/../vipd/\" is not a plain absolute path: write it like /var/lib/vipd",
		},
		{
			"relative socket", "socket: vipd.sock",
			"f:1: socket: \"vipd.sock\" is not a plain absolute path: write it like /run/vipd/vipd.sock",
		},
		{
			"socket too long", "socket: /" + strings.Repeat("s", 107),
			"f:1: socket: the path has 108 bytes: the kernel allows 107; choose a shorter one",
		},
		{
			"socket_mode in words", "socket_mode: rw-rw----",
			"f:1: socket_mode: \"rw-rw----\" is not a mode that lets the owner read and write: " +
				"write it in octal and in quotes, as \"0660\"",
		},
		{
			"socket_mode that excludes the owner", "socket_mode: \"0060\"",
			"f:1: socket_mode: \"0060\" is not a mode that lets the owner read and write: " +
				"write it in octal and in quotes, as \"0660\"",
		},
		{
			"socket_mode with other bits", "socket_mode: \"4660\"",
			"f:1: socket_mode: \"4660\" is not a mode that lets the owner read and write: " +
				"write it in octal and in quotes, as \"0660\"",
		},
		{
			"relative script_dirs", "script_dirs: [/a, scripts]",
			"f:1: script_dirs[1]: \"scripts\" is not a plain absolute path: write it like /etc/vipd/scripts",
		},
		{
			"root in script_dirs", "script_dirs: [/]",
			"f:1: script_dirs[0]: \"/\" is not a plain absolute path: write it like /etc/vipd/scripts",
		},
		{
			"label without a value", "labels: {rack: ''}",
			"f:1: labels.rack: \"\" is not a label: " +
				"use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first",
		},
		{
			"label with a space", "labels: {my rack: a}",
			"f:1: labels.my rack: \"my rack\" is not a label: " +
				"use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first",
		},
		{"fence", "fence: iptables", "f:1: fence: iptables is not a valid choice: write one of nftables, none"},
		{"fence is off", "fence: false", "f:1: fence: false is not a valid choice: write one of nftables, none"},
		{
			"log level", "log:\n  level: loud",
			"f:2: log.level: loud is not a valid choice: write one of debug, info, warn, error",
		},
		{
			"log format", "log: {format: logfmt}",
			"f:1: log.format: logfmt is not a valid choice: write one of text, json",
		},
		{
			"log is text", "log: debug",
			"f:1: log: `debug` is not a mapping: write it as `key: value`; known keys: level, format",
		},
		{
			"two at once", "fence: x\ngossip_port: -1",
			"f:1: fence: x is not a valid choice: write one of nftables, none\n" +
				"f:2: gossip_port: -1 is out of range: use 1 to 65535",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f, err := Parse("f", []byte(tt.in))
			if err == nil {
				t.Fatalf("accepted as %+v", f)
			}
			if diff := cmp.Diff(tt.want, err.Error()); diff != "" {
				t.Errorf("error (-want +got):\n%s", diff)
			}
			if !reflect.DeepEqual(f, File{}) {
				t.Errorf("got a file together with the error: %+v", f)
			}
		})
	}
}

func TestLoad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "vipd.yaml")
	_, err := Load(path)
	want := "read the node file: open " + path +
		": no such file or directory; `vipd --print-reference` prints one to start from"
	if err == nil || err.Error() != want {
		t.Errorf("missing file: %v, want %s", err, want)
	}
	if err := os.WriteFile(path, []byte("\nfence: of\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = Load(path)
	want = path + ":2: fence: of is not a valid choice: write one of nftables, none"
	if err == nil || err.Error() != want {
		t.Errorf("wrong file: %v, want %s", err, want)
	}
}

func TestLoadWithoutDefaultFile(t *testing.T) {
	if _, err := os.Stat(DefaultPath); err == nil {
		t.Skipf("this host has a %s", DefaultPath)
	}
	f, err := Load(DefaultPath)
	if err != nil || !reflect.DeepEqual(f, Defaults()) {
		t.Errorf("Load = %+v, %v; want the defaults", f, err)
	}
}

func TestReferenceIsTheDefaults(t *testing.T) {
	f, err := Parse("reference", []byte(Reference()))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(Defaults(), f, byText); diff != "" {
		t.Errorf("(-defaults +reference):\n%s", diff)
	}
}

// The reference has every key, preceded by a comment, and its commented-out examples are valid.
func TestReferenceExplainsEveryKey(t *testing.T) {
	for _, key := range keysOf(reflect.TypeFor[File](), "") {
		if !regexp.MustCompile(`(?m)^#? *#.*\n#?` + key + `:`).MatchString(Reference()) {
			t.Errorf("no comment and line for %q", key)
		}
	}
	all := regexp.MustCompile(`(?m)^#((?:- |  )?[a-z0-9_]+:)`).ReplaceAllString(Reference(), "$1")
	f, err := Parse("reference", []byte(all))
	if err != nil {
		t.Fatal(err)
	}
	if f.Node != "node1" || fmt.Sprint(f.Listen) != "[10.9.0.1]" || len(f.Bonds) != 5 {
		t.Errorf("examples read as %+v", f)
	}
}

// keysOf returns the keys of a struct as they appear in a file, as regular expressions: with their indentation, and
// with the dash of a list.
func keysOf(t reflect.Type, indent string) []string {
	var keys []string
	for f := range t.Fields() {
		keys = append(keys, indent+f.Tag.Get("yaml"))
		switch {
		case f.Type == reflect.TypeFor[[]bond.Config]():
			keys = append(keys, keysOf(f.Type.Elem(), indent+"(?:- |  )")...)
		case f.Type.Kind() == reflect.Struct && f.Type.NumField() > 0 && f.Type.Field(0).Tag != "":
			keys = append(keys, keysOf(f.Type, indent+"  ")...)
		}
	}
	return keys
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(Reference()))
	f.Add([]byte("log: {level: [a]}\nlisten: fe80::1%a\nsocket: \"/\\0\"\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, err := Parse("f", data); err != nil && !reflect.DeepEqual(got, File{}) {
			t.Errorf("%+v came with %v", got, err)
		}
	})
}
