package spec

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

const cleanFile = `groups:
- name: "2024"
  interface: eth0
  addresses: [10.9.0.100/24]
  priority: 110
  preempt: false
  preempt_delay: 5s
  guard: arp
  nodes: [n1]
  checks: [site]
  routes: [default via 10.9.0.1]
  vrrp: {virtual_router_id: 51, auth_pass: "0111"}
checks:
- {name: site, dns: {name: example.org, type: AAAA}}
`

func asUTF16(text string, order binary.AppendByteOrder) (data []byte) {
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestFilesWithOneMeaningAreRead(t *testing.T) {
	want, err := Parse("f", []byte(cleanFile))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"UTF-16LE":        string(asUTF16(strings.ReplaceAll(cleanFile, "\n", "\r\n"), binary.LittleEndian)),
		"UTF-16BE":        string(asUTF16(cleanFile, binary.BigEndian)),
		"Latin-1 comment": "# f\xfcr web\n" + cleanFile,
		"blank documents": "---\n---\n" + cleanFile + "---\n# end\n",
	}
	for typed, clean := range map[string]string{
		"2024": `"2024"`, "0111": `"0111"`, `"110"`: "110", "0110": "110", "051": "51", "0x33": "51",
		"no": "false", "Off": "false", `"FALSE"`: "false", "ARP": "arp", "aaaa": "AAAA", "5 s": "5s", "5S": "5s",
		"10.9.0.100/24": "[10.9.0.100/24]", "n1": "[n1]", "site": "[site]", "default via 10.9.0.1": "[default via 10.9.0.1]",
	} {
		files[typed] = strings.Replace(cleanFile, ": "+clean, ": "+typed, 1)
	}
	for name, text := range files {
		got, err := Parse("f", []byte(text))
		if err != nil || text == cleanFile || Compare(want, got).Changed {
			t.Errorf("%s: %v %+v", name, err, Compare(want, got))
		}
	}
}

func TestAmbiguousFilesNameTheCause(t *testing.T) {
	for _, tt := range []struct{ clean, typed, want string }{
		{"\n  priority", "\n\u00a0\u00a0priority", "f:5: the line contains a no-break space (U+00A0)"},
		{"eth0", "eth0\u200b", "f:3: groups[0].interface: the line contains a zero-width space (U+200B)"},
		{`"0111"`, "\"0111\u200b\"", `f:12: groups[0].vrrp.auth_pass: the line contains a zero-width space (U+200B): retype it`},
		{"guard: arp", "prepare: {path: /x, args: ['a\u00a0b']}", `or write \u00a0 in double quotes`},
		{"- name", "-\tname", "f:2: a tab indents this line"},
		{"  guard: arp\n", "  guard: arp\n\t\n", "f:9: invalid YAML, and the line contains a tab"},
		{"guard: arp", "guard: arp # a\u2028b", "f:8: the line contains a line separator (U+2028)"},
		{"guard: ", "guard\uff1a ", "f:8: invalid YAML, and the line contains U+FF1A"},
		{"110", "\u2212110", "is not an integer: write decimal digits; it contains U+2212"},
		{"groups:", "%YAML 1.2\n---\ngroups:", "f:1: the line is a YAML directive: remove it"},
		{"[n1]", "[" + strings.Repeat("n,", maxListLength) + "n]", "1000 groups and 4000 addresses"},
		{"eth0", "eth0\ufe0f", "an invisible character (U+FE0F)"},
		{"eth0", "\u0435th0", `"\u0435th0" is not an interface name`},
		{"eth0", "eth0\x1a", "f:3: the line contains a control character (U+001A)"},
		{"eth0", "e\x00t\x00", "f:3: the line contains a zero byte"},
		{"- name", "\u2013 name", "f:2: the line begins with U+2013"},
		{`"0111"`, "\u201c0111\u201d", "auth_pass: the value begins with a typographic quote, U+201C"},
		{"guard: arp", "prepare: {path: /x, args: [\u2018a b\u2019]}", "the value begins with a typographic quote, U+2018"},
		{"guard", "\u2060guard", "the line contains an invisible character (U+2060)"},
		{"guard: ", "guard:\u00a0", "f:8: the line contains a no-break space"},
		{`"0111"`, "\"f\xfcr\"", "auth_pass: this is not UTF-8 text"},
		{"[n1]", "n1, n2", "`n1, n2` is not a list"},
		{"false", "0", "`0` is not true or false"},
		{"10.9.0.1]", "10.9.0.1, 10.1.0.0/16" + strings.Repeat(" nexthop via 10.9.0.2", maxHops+1) + "]", "9 next hops: use at most 8"},
		{"guard: arp", "prepare: {path: /x, args: [" + strings.Repeat("x", maxArgBytes+1) + "]}", "use at most 131071"},
	} {
		if _, err := Parse("f", []byte(strings.Replace(cleanFile, tt.clean, tt.typed, 1))); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q: got %v, want %s", Short(tt.typed), err, tt.want)
		}
	}
}

// An escape shows the character, so it is meant. What `vipctl get` prints must therefore have one.
func TestEscapedInvisibleCharactersAreKept(t *testing.T) {
	want, err := Parse("f", []byte(strings.Replace(cleanFile, "guard: arp", `prepare: {path: /x, args: ["a\u200bb\U000e0001"]}`, 1)))
	if err != nil || want.Groups[0].Prepare.Args[0] != "a\u200bb\U000e0001" {
		t.Fatalf("got %+v, %v", want, err)
	}
	text, err := Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Parse("f", text); err != nil || Compare(want, got).Changed {
		t.Errorf("%s is read as %+v, %v", text, got, err)
	}
}

func TestBadAddressOfAVirtualRouterIsOneProblem(t *testing.T) {
	for clean, typed := range map[string]string{"10.9.0.100/24": "10.9.0.300/24", "eth0": "eth0\u200b"} {
		if _, err := Parse("f", []byte(strings.Replace(cleanFile, clean, typed, 1))); err == nil || strings.Contains(err.Error(), "vrrp") {
			t.Errorf("%q: got %v, want no problem with the vrrp section", typed, err)
		}
	}
}
