package spec

import (
	"fmt"
	"strings"
	"testing"
)

const withSecrets = `
checks:
- {name: db, script: {path: /etc/vipd/scripts/db, args: [-p, secret1]}}
- {name: web, http: 'https://127.0.0.1/health?key=secret2'}
- {name: open, http: 'http://127.0.0.1/health'}
- {name: plain, script: /etc/vipd/scripts/plain}
groups:
- name: web
  interface: eth0
  addresses: [10.0.0.1]
  checks: [db, web, open, plain]
  vrrp: {virtual_router_id: 51, auth_pass: secret3}
  notify: {master: {path: /etc/vipd/scripts/up, args: [secret4]}}
`

// Redacted output contains no password and cannot be applied.
func TestWithoutSecrets(t *testing.T) {
	s, err := Parse("f", []byte(withSecrets))
	if err != nil {
		t.Fatal(err)
	}
	redactedSpec, withheld := s.WithoutSecrets()
	if len(withheld) != 4 {
		t.Errorf("withheld: %q", withheld)
	}
	shown, err := Marshal(redactedSpec)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"https://127.0.0.1/health?(not shown)", "http://127.0.0.1/health", "/etc/vipd/scripts/up",
		"/etc/vipd/scripts/plain",
	} {
		if !strings.Contains(string(shown), want) {
			t.Errorf("no %q in\n%s", want, shown)
		}
	}
	if strings.Contains(string(shown), "secret") {
		t.Errorf("the output contains a secret:\n%s", shown)
	}
	_, err = Parse("f", shown)
	for _, want := range []string{"notify.master.args", "script.args", "the query was redacted", "auth_pass"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s in the error: %v", want, err)
		}
	}
	if again, err := Marshal(s); err != nil || strings.Count(string(again), "secret") != 4 {
		t.Errorf("the original was modified: %v\n%s", err, again)
	}
}

// Read-only users see diffs too. A diff shows that a password changed, but not its value.
func TestDiffShowsNoSecrets(t *testing.T) {
	before, err := Parse("f", []byte(withSecrets))
	if err != nil {
		t.Fatal(err)
	}
	after, err := Parse("f", []byte(strings.ReplaceAll(withSecrets, "secret", "sesame")))
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []Diff{Compare(before, after), Compare(Spec{}, after), Compare(before, Spec{})} {
		text := fmt.Sprintf("%v %+v", d, d)
		if strings.Contains(text, "secret") || strings.Contains(text, "sesame") {
			t.Errorf("the output contains a secret: %s", text)
		}
	}
	text := Compare(before, after).String()
	for _, want := range []string{
		"db, args: [(another)]", "health?(another)", "up, args: [(another)]", "vrrp.auth_pass (not shown) → (another)",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
}

func TestCompareRedactedConfirmsNoGuess(t *testing.T) {
	current := mustParse(t, withSecrets)
	wrongGuess := mustParse(t, strings.ReplaceAll(withSecrets, "secret", "sesame"))
	if d := CompareRedacted(current, wrongGuess); d.Changed {
		t.Errorf("a wrong guess is distinguishable from the right one:\n%s", d)
	}
}
