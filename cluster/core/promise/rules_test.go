package promise

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"vipd/e2e/need"
)

// omission is a rule of the protocol, with a source change that removes it.
type omission struct {
	rule     string
	file     string
	old, new string
	test     string         // a pattern for the test that must fail without the rule
	failure  *regexp.Regexp // the expected failure
}

var (
	splitBrain = regexp.MustCompile(`split brain`)
	noHolder   = regexp.MustCompile(`addresses are held|has no holder|never gets a holder`)
	failed     = regexp.MustCompile(`--- FAIL`)
)

const (
	withdrawal   = "EveryOrder/the_client_withdraws_its_claim$"
	voterRestart = "EveryOrder/the_client_withdraws_its_claim,_and_the_voter_restarts"
	lease        = "EveryOrder/the_lease_changes"
	saving       = "EveryOrder/the_lease_and_the_profile_change"
	random       = "RandomFaults"
)

var omissions = []omission{
	{"a voter keeps a grant for longer than the lease", "promise.go",
		"return lease + lease/100 + t.Margin", "return lease", withdrawal, splitBrain},
	{"a client counts from when it sent the request", "client.go",
		"c.handleResponse(now, event)", "event.Expiry = now.Add(c.timing.Lease); c.handleResponse(now, event)", withdrawal, splitBrain},
	{"an address has one owner", "voter.go",
		"owner := v.owners[address]", "var owner *session", random, splitBrain},
	{"a quorum is a majority", "promise.go",
		"return voters/2 + 1", "return max(1, voters/2)", "EveryOrder/two_voters$", splitBrain},
	{"a new voter waits", "voter.go",
		"v.grantAfter = now.Add(v.timing.PromiseDuration(v.maxLease))", "v.grantAfter = now", voterRestart, splitBrain},
	{"a grant names its claim", "client.go",
		"a != nil && a.Number == grant.Number", "a != nil", withdrawal, splitBrain},
	{"grants end with their session", "client.go",
		"c.resetSession(p, r.Session, r.Number)", "p.session, p.number, p.renewNow = r.Session, r.Number, true", random, splitBrain},
	{"old requests are ignored", "voter.go",
		"case s != nil && r.Number <= s.lastRequest:", "case false:", random, splitBrain},
	{"old responses are ignored", "client.go",
		"|| r.Number < p.number {", "{", random, splitBrain},
	{"a request names its session", "voter.go",
		"case s == nil || r.Session != s.number:", "case s == nil:", "Recorded", failed},
	{"an address is removed before it is released", "client.go",
		"a.removing = true\n\t\t\ta.carriedUntil = 0", "c.release(a)", random, splitBrain},
	{"a new session waits for removals", "client.go",
		"mustWait := c.removing && p.session == 0", "mustWait := false", "NothingIsReleasedBeforeItIsRemoved",
		regexp.MustCompile("was still removing it")},
	{"an older configuration is rejected", "voter.go",
		"case r.ConfigIndex < v.logConfig:", "case false:", random, splitBrain},
	{"a newer configuration is ignored", "voter.go",
		"case r.ConfigIndex > v.logConfig:", "case false:", "RemovedVoter", failed},
	{"the leader waits between changes of the voters", "simulator_test.go",
		"|| w.now < w.votersMayChange {", "{", random, splitBrain},
	{"a new claim number releases the address", "voter.go",
		"if s.claims[claim.Address].Number != claim.Number {", "if false {", random, noHolder},
	{"a client yields to challengers", "client.go",
		"c.yield(p, challenger)", "_ = challenger", random, noHolder},
	{"a holder yields only when a quorum reports the challenger", "client.go",
		"(reporters)) >= Quorum(len(c.voters.Names))", "(reporters)) >= 1", "Outages", failed},
	{"an unused address goes to the chosen node", "client.go",
		" || a.unused && challenger.Generation == a.Generation", "", "Unused", failed},
	{"grants of the previous voters stay valid", "client.go",
		"expiry = max(expiry, a.carriedUntil)", "", "Outages", failed},
	{"carried grants end with any session", "client.go",
		"\t\t\tc.dropCarriedGrants()\n", "", "CarriedGrants", failed},
	{"a resumed client withdraws waiting claims", "saved_state.go",
		"state.Addresses = append(state.Addresses, saved)", "if a.held { state.Addresses = append(state.Addresses, saved) }",
		"ResumedClient", failed},
	{"a client claims only with a lease", "client.go",
		"\t\tif hasLease {", "\t\tif true {", "Outages", noHolder},
	{"a client abandons its sessions with its lease", "client.go",
		"if c.hasLease && !hasLease {", "if false {", "Outages", noHolder},
	{"a resumed voter continues the startup wait", "saved_state.go",
		"v.grantAfter = state.GrantAfter", "v.grantAfter = 0", voterRestart, splitBrain},
	{"a renewal for a long lease is saved", "voter.go",
		"v.unsaved = v.unsaved || lease > v.timing.Lease", "", saving, splitBrain},
	{"a change of a session's lease is saved", "voter.go",
		"v.unsaved = v.unsaved || v.ordinaryLease(r.Lease) != v.ordinaryLease(s.lease)", "", saving, splitBrain},
	{"a new profile is saved", "voter.go",
		"v.unsaved = v.unsaved || event.Timing != v.timing", "", saving, splitBrain},
	{"a resumed voter assumes unsaved renewals", "saved_state.go",
		"max(saved.Expiry, renewed)", "max(saved.Expiry, min(renewed, now))", saving, splitBrain},
	{"a resumed voter assumes only each session's own lease", "saved_state.go",
		"PromiseDuration(saved.Lease)", "PromiseDuration(state.Timing.Lease)", saving, regexp.MustCompile("prolongs")},
	{"a resumed voter assumes only ordinary renewals", "saved_state.go",
		"saved.Lease = v.ordinaryLease(s.lease)", "saved.Lease = s.lease", saving, regexp.MustCompile("prolongs")},
	{"a retained address is revoked when its grants expire", "client.go",
		"!a.removing && keepBeyond.Before(expiry)", "!a.removing && (a.want.Retain || keepBeyond.Before(expiry))",
		"RetainDoesNotProlongAGrant", failed},
	{"the disk covers every lease", "voter.go",
		"lease := min(r.Lease, v.maxLease)", "lease := r.Lease", lease, splitBrain},
	{"a shortened lease is reported", "voter.go",
		"r.Expiry.Add(lease - r.Lease)", "r.Expiry", lease, splitBrain},
	{"the maximum lease falls only when it covers all grants", "voter.go",
		"if s.expiry.After(covered) {", "if false && s.expiry.After(covered) {", lease, splitBrain},
	{"the maximum lease does not fall during the startup wait", "voter.go",
		"if v.InStartupWait() {", "if false {", lease, splitBrain},
	{"a lower maximum lease is saved before it is stored", "voter.go",
		"v.maxLease = needed\n\t\tv.unsaved = true", "v.maxLease = needed", "Resumed", failed},
	{"a grant is saved before it is sent", "voter.go",
		"slices.Insert(actions, 0, ", "slices.Insert(actions, len(actions), ", "Resumed", failed},
	{"the predecessor is declared dead last", "client.go",
		"request := RenewRequest{", "request := RenewRequest{Previous: c.previous,",
		"RestartedHolder", regexp.MustCompile("are left")},
}

// Removing any one rule causes split brain, a permanent outage or another failure that a test detects.
func TestLongEachRuleIsNeeded(t *testing.T) {
	need.Time(t)
	for _, o := range omissions {
		t.Run(o.rule, o.checkIsDetected)
	}
}

// Every omission still fits the source code. One of them is played, which shows that the long test works.
func TestOmissionsAreCurrent(t *testing.T) {
	need.Time(t)
	for _, o := range omissions {
		o.removeRule(t)
	}
	quick := slices.IndexFunc(omissions, func(o omission) bool { return o.rule == "a grant names its claim" })
	omissions[quick].checkIsDetected(t)
}

// checkIsDetected builds the package without the rule, and checks that the omission's test then fails as expected.
func (o omission) checkIsDetected(t *testing.T) {
	// A missing rule can cause several kinds of problem. Which of them random faults hit first depends on the random
	// order in which Go iterates over maps.
	run := exec.Command(build(t, o.file, o.removeRule(t)), "-test.run", o.test, "-test.failfast", "-everything",
		"-clusters", "300", "-until", o.failure.String())
	out, _ := run.CombinedOutput()
	if !o.failure.Match(out) {
		t.Errorf("%s does not fail as expected without this rule:\n%s", o.test, out[max(0, len(out)-1000):])
	}
}

// removeRule returns the source of the file without the rule.
func (o omission) removeRule(t *testing.T) string {
	source, err := os.ReadFile(o.file)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(source), o.old) != 1 {
		t.Fatalf("the rule is not in %s as `%s`", o.file, o.old)
	}
	return strings.Replace(string(source), o.old, o.new, 1)
}

// build compiles this package's tests with one file replaced by text.
func build(t *testing.T, file, text string) string {
	dir := t.TempDir()
	replacement := filepath.Join(dir, "replacement.go")
	overlay := filepath.Join(dir, "overlay.json")
	binary := filepath.Join(dir, "promise.test")
	file, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{file: replacement}})
	if err == nil {
		err = os.WriteFile(replacement, []byte(text), 0o600)
	}
	if err == nil {
		err = os.WriteFile(overlay, replace, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	compile := exec.Command("go", "test", "-c", "-overlay", overlay, "-o", binary, ".")
	compile.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("build without the rule: %v\n%s", err, out)
	}
	return binary
}
