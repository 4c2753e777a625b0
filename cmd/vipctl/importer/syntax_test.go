package importer

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/spec"
)

// linesOf returns the logical lines of /etc/k.conf as read on the host "main".
func linesOf(t *testing.T, files map[string]string) (lines []string, rejected spec.Errors) {
	t.Helper()
	dir := write(t, files)
	e := expander{id: "main", variables: map[string]string{}, included: map[string]line{}}
	if err := e.file(dir+"/etc/k.conf", 0); err != nil {
		t.Fatal(err)
	}
	for _, l := range e.lines {
		if l.only == "" {
			lines = append(lines, strings.ReplaceAll(l.text, dir, ""))
		}
	}
	return lines, e.rejected
}

func TestLines(t *testing.T) {
	for _, tt := range []struct {
		name, in string
		want     []string
	}{
		{"comments", "a # b\n! c\n  d ! e\n f \"g # h\" # i\n\n", []string{"a", "d", `f "g # h"`}},
		{"conditions", "@main a\n@other b\n@^main c\n@^other d\n@main\te\n@main", []string{"a", "d", "e"}},
		{"variables", "$A=1\na $A b\nx${A}y\n$B=\nz${B}z\n$UNDEF $Ab", []string{"a 1 b", "x1y", "zz", "$UNDEF $Ab"}},
		{"recursive, at the time of use", "$BASE=10.2.${SUB}\n$SUB=0\n${BASE}.100/32\n$SUB=10\n${BASE}.100/32",
			[]string{"10.2.0.100/32", "10.2.10.100/32"}},
		{"condition on a variable", "@main $P=240\n@other $P=200\npriority $P", []string{"priority 240"}},
		{"condition in a variable", "$IF=@other\n$IF priority 240\n$IF2=@main \n${IF2} priority 1", []string{"priority 1"}},
		{"several lines", "$X= \\\n a ${N} { \\\n @main b \\\n @other c \\\n }\n$N=1\n$X\n$N=2\n$X",
			[]string{"a 1", "{", "b", "}", "a 2", "{", "b", "}"}},
		{"a comment in several lines", "$X=a \\\n# not b \\\n c \\\n\nd\n$X", []string{"d", "a", "c"}},
		{"braces", `a{b "{" }`, []string{"a", "{", `b "{"`, "}"}},
		{"predefined", "${_PWD}/x", []string{"/etc/x"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, rejected := linesOf(t, map[string]string{"/etc/k.conf": tt.in})
			if diff := cmp.Diff(tt.want, got); diff != "" || len(rejected) > 0 {
				t.Errorf("%v (-want +got):\n%s", rejected, diff)
			}
		})
	}
}

func TestIncludes(t *testing.T) {
	files := map[string]string{
		"/etc/k.conf": "a\n$D=d\ninclude ${D}/*.conf\ninclude x.inc\ninclude y/?.inc\n@other include z.inc\nz " +
			"${_PWD}\ninclude absent*",
		"/etc/d/1.conf": "one ${_PWD}\ninclude ../e.conf",
		"/etc/d/2.conf": "two",
		"/etc/d/no.txt": "never",
		"/etc/e.conf":   "e",
		"/etc/x.inc":    "x",
		"/etc/y/2.inc":  "y2",
		"/etc/z.inc":    "never",
	}
	got, rejected := linesOf(t, files)
	if diff := cmp.Diff([]string{"a", "one /etc/d", "e", "two", "x", "y2", "z /etc"}, got); diff != "" || len(rejected) > 0 {
		t.Errorf("%v (-want +got):\n%s", rejected, diff)
	}
}

// Unreadable input is rejected with an explanation that contains no secrets.
func TestRejectedFiles(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"include k.conf", "expand endlessly"},
		{"include {a,b}.conf", "write a line for each"},
		{"$A=$A\n$A", "expand endlessly"},
		{"$A=${A}${A}x\n${A}", "expand endlessly"},
		{"~SEQ(N, 1, 3) 10.0.0.$N", "expand them by hand"},
		{"vrrp_instance ${NAME} {\n}",
			"/k.conf:1: vrrp_instance ${NAME} {: a variable is not defined; if this is a template, render it first"},
		{strings.Replace(withInstance(""), "51", "{{ vrid }}", 1),
			"/k.conf:3: virtual_router_id {{ vrid }}: this is a template; render it first"},
		{"{% if master %}\n" + withInstance(""), "/k.conf:1: {% if master %}: this is a template"},
		{strings.Replace(withInstance(""), "vrrp_instance", "vrrp_instence", 1),
			"/k.conf:1: keepalived ignores the unknown keyword vrrp_instence; did you mean `vrrp_instance`?"},
		{"\u00a0" + withInstance(""), "/k.conf:1: the line contains a non-ASCII space"},
		{strings.Replace(withInstance(""), "192.0.2.10/24", "@VIP@", 1), "/k.conf:5: @VIP@: this is a template"},
		{
			strings.Replace(withInstance(""), "eth0", "{$INTERFACE}", 1),
			"/k.conf:2: interface {$INTERFACE}: this is a template",
		},
		{strings.Replace(withInstance(""), "eth0", "$INTERFACE", 1),
			"/k.conf:2: interface $INTERFACE: not a valid interface name; if this is a template, render it first"},
		{strings.Replace(withInstance(""), "eth0", "eth0:1", 1),
			"/k.conf:2: interface eth0:1: this is the label of an address, not an interface; write `interface eth0`"},
		{strings.Replace(withInstance(""), "51", "VRID", 1),
			"/k.conf:3: virtual_router_id VRID: not an integer from 1 to 255, so keepalived drops vrrp_instance VI_1"},
		{withInstance("notify \"/bin/true a"), "a quote is not closed"},
		{withInstance("authentication {\nauth_pass \"s3cret\n}"), "auth_pass needs a value, or its quote is not closed"},
		{withInstance("advert_int"), "advert_int needs a value"},
		{strings.Replace(withInstance(""), "192.0.2.10/24", "VIP", 1),
			`:5: VIP: not an IP address, so keepalived ignores it: write an address such as 192.168.1.100; ` +
				`if this is a template, render it first`},
		{withInstance("foo {\n}\nvirtual_ipaddress {\n192.0.2.11\n}"),
			":9: virtual_ipaddress is outside all blocks, where keepalived ignores it: check for a " +
				"missing or extra brace above"},
		{withInstance("authentication {\nauth_type PASS\nvirtual_ipaddress {\n192.0.2.11\n}\n"),
			":9: virtual_ipaddress is inside the block authentication, where keepalived ignores it"},
		{
			strings.Replace(withInstance(""), "virtual_router_id 51\n", "", 1),
			":1: vrrp_instance VI_1 has no virtual_router_id",
		},
		{strings.Replace(withInstance(""), "interface eth0\n", "", 1), ":1: vrrp_instance VI_1 has no interface"},
		{strings.Replace(withInstance(""), "51", "256", 1), ":3: virtual_router_id 256: not an integer"},
		{withInstance("") + strings.Replace(withInstance(""), "VI_1", "VI_2", 1),
			":9: vrrp_instance VI_2 uses virtual_router_id 51 on eth0, as does VI_1 at line 1"},
	} {
		_, err := Import(Source{File: write(t, map[string]string{"k.conf": tt.text}) + "/k.conf"})
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s\ngot  %v\nwant %s", tt.text, err, tt.want)
		}
	}
	if _, err := Import(Source{File: "testdata/none"}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("importing a missing file: error = %v, want fs.ErrNotExist", err)
	}
}

func TestSecretsStayHidden(t *testing.T) {
	got := importText(t, withInstance(
		"authentication {\nauth_type PASS\nauth_pass \"s3cret x\"\n}\nauth_hmac {\nkey 1 s3cret\n}\n@other auth_pass s3cret"))
	_, report, _ := strings.Cut(got, "---")
	expect(t, report, "!s3", "auth_pass ***")
}

func TestWords(t *testing.T) {
	for _, tt := range []struct {
		in           string
		plain, shell []string // nil: a quote is not closed
	}{
		{`a  b	c`, []string{"a", "b", "c"}, []string{"a", "b", "c"}},
		{`a "b c" ""`, []string{"a", "b c", ""}, []string{"a", "b c", ""}},
		{`a 'b c'`, []string{"a", "'b", "c'"}, []string{"a", "b c"}},
		{`a "b \"c\" d"`, []string{"a", `b \`, `c\`, " d"}, []string{"a", `b "c" d`}},
		{`a x"b c"d`, []string{"a", "x", "b c", "d"}, []string{"a", "xb cd"}},
		{`a "b`, []string{"a"}, nil},
	} {
		if got := words(tt.in); !cmp.Equal(tt.plain, got) {
			t.Errorf("words(%s) = %q, want %q", tt.in, got, tt.plain)
		}
		if got, ok := shellWords(tt.in); ok != (tt.shell != nil) || ok && !cmp.Equal(tt.shell, got) {
			t.Errorf("shellWords(%s) = %q, %v; want %q", tt.in, got, ok, tt.shell)
		}
	}
}

// No input makes the importer panic or hang, and every result is a valid specification.
func FuzzImport(f *testing.F) {
	for _, name := range []string{"testdata/tutorial/web1.conf", "testdata/big/keepalived.conf", "testdata/odd-a.conf"} {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text))
	}
	f.Fuzz(func(t *testing.T, text string) {
		importText(t, text)
		importText(t, text, text)
	})
}
