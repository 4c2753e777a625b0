package spec

import (
	"strings"
	"testing"
)

// A router may use fe80::1 on every link. Such groups form a `together` set automatically.
func TestLinkLocalOnSeveralLinks(t *testing.T) {
	const pair = "groups:\n- {name: lan10, interface: eth0, addresses: [fe80::1/64, 'fd00:10::1/64']}\n" +
		"- {name: lan20, interface: eth1, addresses: [fe80::1/64, 'fd00:20::1/64']}\n"
	s, err := Parse("f", []byte(pair))
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range s.Groups {
		if g.Together != "lan10" {
			t.Errorf("%s has together = %q, want lan10", g.Name, g.Together)
		}
	}
	if err := Validate(s); err != nil {
		t.Error(err)
	}
	for _, tt := range []struct{ from, to, want string }{
		{"eth1", "eth0", "f:3: groups[1].addresses[0]: fe80::1%eth0 is also on line 2"},
		{"lan20,", "lan20, together: a,", ""},
		{"{name: ", "{together: X, name: ", "write the same `together` in both groups"},
	} {
		text := strings.ReplaceAll(pair, tt.from, tt.to)
		text = strings.Replace(text, "X", "a", 1)
		text = strings.Replace(text, "X", "b", 1)
		_, err := Parse("f", []byte(text))
		if (err != nil) != (tt.want != "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s\n%v", text, err)
		}
	}
}
