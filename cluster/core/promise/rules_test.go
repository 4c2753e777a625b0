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
	old, new string
	test     string         // a pattern for the test that must fail without the rule
	failure  *regexp.Regexp // the expected failure
}

var (
	splitBrain = regexp.MustCompile(`split brain`)
	noHolder   = regexp.MustCompile(`addresses are held|has no holder|never gets a holder`)
	keepsLease = regexp.MustCompile(`keeps a lease`)
	failed     = regexp.MustCompile(`--- FAIL`)
)

const (
	withdrawal   = "EveryOrder$/the_client_withdraws_its_claim$"
	voterRestart = "EveryOrder$/the_client_withdraws_its_claim,_and_the_voter_restarts"
	lease        = "EveryOrder$/the_lease_changes"
	saving       = "EveryOrder$/the_lease_and_the_profile_change"
	random       = "RandomFaults"
	log          = "EveryOrderOfTheLog/"
)

var omissions = []omission{
	{"a voter keeps a grant for longer than the lease",
		"return lease + lease/100 + t.Margin", "return lease", withdrawal, splitBrain},
	{"a client counts from when it sent the request",
		"c.handleResponse(now, event)", "event.Expiry = now.Add(c.timing.Lease); c.handleResponse(now, event)", withdrawal, splitBrain},
	{"an address has one owner",
		"owner := v.owners[address]", "var owner *session", random, splitBrain},
	{"a quorum is a majority",
		"return voters/2 + 1", "return max(1, voters/2)", "EveryOrder$/two_voters$", splitBrain},
	{"a new voter waits",
		"v.grantAfter = now.Add(v.timing.PromiseDuration(v.maxLease))", "v.grantAfter = now", voterRestart, splitBrain},
	{"a grant names its claim",
		"a != nil && a.Number == grant.Number", "a != nil", withdrawal, splitBrain},
	{"grants end with their session",
		"c.resetSession(p, r.Session, r.Number)", "p.session, p.number, p.renewNow = r.Session, r.Number, true", random, splitBrain},
	{"old requests are ignored",
		"case s != nil && r.Number <= s.lastRequest:", "case false:", random, splitBrain},
	{"old responses are ignored",
		"|| r.Number < p.number {", "{", random, splitBrain},
	{"a request names its session",
		"case s == nil || r.Session != s.number:", "case s == nil:", "Recorded", failed},
	{"an address is removed before it is released",
		"a.removing = true\n\ta.carriedUntil = 0", "c.release(a)", random, splitBrain},
	{"a new session waits for removals",
		"mustWait := c.removing && p.session == 0", "mustWait := false", "NothingIsReleasedBeforeItIsRemoved",
		regexp.MustCompile("was still removing it")},
	{"an older configuration is rejected",
		"case r.ConfigIndex < v.logConfig:", "case false:", random, splitBrain},
	{"a newer configuration is ignored",
		"case r.ConfigIndex > v.logConfig:", "case false:", "RemovedVoter", failed},
	{"a new claim number releases the address",
		"if s.claims[claim.Address].Number != claim.Number {", "if false {", random, noHolder},
	{"a client yields to challengers",
		"c.yield(p, challenger)", "_ = challenger", random, noHolder},
	{"a holder yields only when a quorum reports the challenger",
		"(reporters)) >= Quorum(len(c.voters.Names))", "(reporters)) >= 1", "Outages", failed},
	{"an unused address goes to the chosen node",
		" || a.unused && challenger.Generation == a.Generation", "", "Unused", failed},
	{"grants of the previous voters stay valid",
		"max(expiry, a.carriedUntil)", "expiry", "Outages", failed},
	{"carried grants end with any session",
		"\t\t\tc.dropCarriedGrants()\n", "", "CarriedGrants", failed},
	{"a resumed client withdraws waiting claims",
		"state.Addresses = append(state.Addresses, saved)", "if a.held { state.Addresses = append(state.Addresses, saved) }",
		"ResumedClient", failed},
	{"a client claims only with a lease",
		"\tif c.hasLease {", "\tif true {", "Outages", noHolder},
	{"a client abandons its sessions with its lease",
		"if c.hasLease && !hasLease {", "if false {", "Outages", noHolder},
	{"a resumed voter continues the startup wait",
		"v.grantAfter = state.GrantAfter", "v.grantAfter = 0", voterRestart, splitBrain},
	{"a renewal for a long lease is saved",
		"v.unsaved = v.unsaved || lease > v.timing.Lease", "", saving, splitBrain},
	{"a change of a session's lease is saved",
		"v.unsaved = v.unsaved || v.ordinaryLease(r.Lease) != v.ordinaryLease(s.lease)", "", saving, splitBrain},
	{"a new profile is saved",
		"v.unsaved = v.unsaved || event.Timing != v.timing", "", saving, splitBrain},
	{"a resumed voter assumes unsaved renewals",
		"max(saved.Expiry, renewed)", "max(saved.Expiry, min(renewed, now))", saving, splitBrain},
	{"a resumed voter assumes only each session's own lease",
		"PromiseDuration(saved.Lease)", "PromiseDuration(state.Timing.Lease)", saving, regexp.MustCompile("prolongs")},
	{"a resumed voter assumes only ordinary renewals",
		"saved.Lease = v.ordinaryLease(s.lease)", "saved.Lease = s.lease", saving, regexp.MustCompile("prolongs")},
	{"a retained address is revoked when its grants expire",
		"!a.removing && keepBeyond.Before(expiry)", "!a.removing && (a.want.Retain || keepBeyond.Before(expiry))",
		"RetainDoesNotProlongAGrant", failed},
	{"the disk covers every lease",
		"return min(lease, v.maxLease)", "return lease", lease, splitBrain},
	{"a shortened lease is reported",
		"r.Expiry.Add(lease - r.Lease)", "r.Expiry", lease, splitBrain},
	{"the maximum lease falls only when it covers all grants",
		"if s.expiry.After(covered) {", "if false && s.expiry.After(covered) {", lease, splitBrain},
	{"the maximum lease does not fall during the startup wait",
		"if v.InStartupWait() {", "if false {", lease, splitBrain},
	{"a lower maximum lease is saved before it is stored",
		"v.maxLease = needed\n\t\tv.unsaved = true", "v.maxLease = needed", "Resumed", failed},
	{"a grant is saved before it is sent",
		"slices.Insert(actions, 0, ", "slices.Insert(actions, len(actions), ", "Resumed", failed},
	{"the predecessor is declared dead last",
		"request := RenewRequest{", "request := RenewRequest{Previous: c.previous,",
		"RestartedHolder", regexp.MustCompile("are left")},
	{"a renewal never shortens a grant",
		"; expiry.After(s.expiry) {", "; true {", "ShorterRenewal", failed},
	{"a response names its client",
		" || r.LeaseID != c.id", "", "ResponseForAnotherClient", failed},
	{"a new voter inherits no grant",
		"c.dropGrants(^usedBits)", "", "NewVoterInherits", failed},
	{"a suspended client abandons its grants",
		"case Suspended:\n\t\tc.abandonSessions()", "case Suspended:", "SuspensionEnds", failed},
	{"a suspended voter waits",
		"case Suspended:\n\t\tv.forget(now)", "case Suspended:", "SuspensionEnds", failed},

	// A voter and its log.
	{"a new voter waits until the log names its process",
		"m.voter == nil && m.registration != Unregistered", "m.voter == nil", log + "a_voter_is_rolled_back", splitBrain},
	{"a new voter waits for the longest lease in the log",
		"max(l.inLog(), l.Disk)", "l.Disk", log + "a_voter_is_rolled_back", splitBrain},
	{"a new voter waits for the longest lease on its disk",
		"max(l.inLog(), l.Disk)", "l.inLog()", log + "the_log_forgets", splitBrain},
	{"a new voter stores the limit that it has taken from the log",
		"if disk >= v.maxLease {", "if true {", log + "a_voter_reboots_twice", splitBrain},
	{"a restart-hold counts towards the longest lease",
		"longest = max(longest, extension.Lease)", "_ = extension", log + "a_restart-hold_ends$", splitBrain},
	{"a voter grants no more than the log permits",
		"r.Request = m.view.Longest.limit(r)", "", log + "the_holder_is_rolled_back", splitBrain},
	{"a replaced voter grants nothing",
		" || m.registration == Replaced", "", log + "a_voter_is_not_itself", keepsLease},
	{"a voter that was rolled back grants nothing",
		" || !renewals.MayPromise", "", log + "a_voter_is_not_itself", keepsLease},
	{"a leaving node renews nothing",
		"membership == Member ||", "membership != Stranger ||", log + "the_holder_is_removed", keepsLease},
	{"a removed node renews nothing",
		"(membership == Stranger && !m.isCurrent)", "membership == Stranger", log + "the_holder_is_removed", keepsLease},
	{"a voter learns of a configuration in its log before it grants more",
		"{LogConfigured{renewals.LogConfig}, requests}", "{requests}", log + "a_voter_is_replaced", splitBrain},
	{"the startup wait begins again after a suspension",
		"case Suspended:\n\t\tm.forgotAt = now", "case Suspended:", "StartupWaitBegins", failed},
	{"a voter that cannot save forgets its grants",
		"\t\tm.voter = nil\n", "", "StartupWaitBegins", failed},
	{"a host without a lease lets its own client come first",
		"isNewcomer && holdsWithoutLease", "isNewcomer && false", "OwnClientComesFirst", failed},
	{"a voter uses no profile before it has replayed the log",
		"if !m.isCurrent { // The view", "if false { // The view", "TimingOnlyFromACurrentView", failed},
	{"a view from before the node joined is not current",
		" && (v.Entry == OwnEntry || v.Entry == OtherAddress)", "", "TimingOnlyFromACurrentView", failed},

	// A client and its log.
	{"the provisional lease is at most a second",
		"min(timing.Lease, disk)", "disk", "ProvisionalLease", failed},
	{"a faster profile is confirmed only when the longer lease has ended",
		"granted > profile.Lease || ", "", log + "a_faster_profile", splitBrain},
	{"a node corrects a log that does not cover its lease",
		"case granted > l.permittedTo(node):", "case false:", "ClassOfALease", failed},
	{"a client uses no profile before it has replayed the log",
		"if !m.isCurrent {\n\t\treturn m.timing", "if false {\n\t\treturn m.timing", log + "the_logs_are_replayed", splitBrain},
	{"a client extends its lease only when the log permits that",
		"if wanted <= l.Extensions[node].Lease {", "if true {", log + "the_logs_are_replayed", splitBrain},
	{"a restart-hold stays in the log until its grants have ended",
		"case granted > profile.Lease || isExtending:", "case false:", log + "a_restart-hold_ends$", splitBrain},
	{"a copy learns of no voters",
		"if view.Entry != OwnEntry {", "if false {", log + "the_holder_is_a_copy", keepsLease},
	{"a former member sends no requests",
		"m.view.Entry == OtherDirectory && m.view.IsReplayed", "false", log + "another_node_joins", keepsLease},
	{"one voter's report counts only when it has lasted",
		"min(confirmedAt, now).Sub(since[ip])", "max(confirmedAt, now).Sub(since[ip])", "LastingReport", failed},

	// The leader.
	{"the leader waits between changes of the voters",
		"if view.Voters.Index > d.config {", "if false {", log + "a_voter_is_replaced", splitBrain},
	{"a change begins only when the previous one is committed",
		"isCommitted := logConfig == d.config", "isCommitted := true", log + "a_voter_is_replaced", splitBrain},
	{"the leader waits again when a restart-hold ends",
		"if longest < d.longest {", "if false {", log + "a_restart-hold_ends_between", splitBrain},
	{"a faster profile does not shorten a wait that has begun",
		" && !now.Before(d.notBefore)", "", "FasterProfileDoesNotShorten", failed},
	{"the leader's wait covers the provisional lease",
		"max(l.Granted(), provisional.Lease)", "l.Granted()", log + "the_logs_are_replayed", splitBrain},
	{"a new leader waits",
		"d.term = term\n\td.since = now", "d.term = term", "ChangeDelayStartsOver", failed},
	{"a leader waits again in a later term",
		" && d.term == term", "", "ChangeDelayStartsOver", failed},
	{"a leader waits again after a suspension",
		"Suspended(now uptime.Instant) { d.since = now }", "Suspended(now uptime.Instant) {}", "ChangeDelayStartsOver", failed},
	{"each restart-hold is timed from its own start",
		"known[node].Extension == extension", "known[node].Lease == extension.Lease", "RunningExtensionStartsOver", failed},
	{"a restart-hold is timed again after a suspension",
		"{ e.byNode = nil }", "{}", "RunningExtensionStartsOver", failed},
	{"a node is not declared failed during its restart-hold",
		"return found && now.Sub", "return false && found && now.Sub", log + "a_node_fails", splitBrain},

	// Saved state.
	{"saved grants count only for the immediate successor",
		" && o.Opened+1 == next.Opened", "", "ImmediatePredecessor", failed},
	{"saved grants count only for the same data directory",
		" && o.DataDirID == next.DataDirID", "", "ImmediatePredecessor", failed},
	{"a lease is adopted only if there is time to renew it",
		"if left < minAdoptedLease {", "if false {", "ImmediatePredecessor", failed},
	{"saved state does not outlast a boot",
		"case o.BootID != next.BootID:", "case false:", "ImmediatePredecessor", failed},
	{"saved state does not outlast a suspension",
		"case next.Suspended-o.Suspended > minSuspension:", "case false:", "ImmediatePredecessor", failed},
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
	file, source := o.removeRule(t)
	// A missing rule can cause several kinds of problem. Which of them random faults hit first depends on the random
	// order in which Go iterates over maps.
	run := exec.Command(build(t, file, source), "-test.run", o.test, "-test.failfast", "-everything",
		"-clusters", "300", "-until", o.failure.String())
	out, _ := run.CombinedOutput()
	if !o.failure.Match(out) {
		t.Errorf("%s does not fail as expected without this rule:\n%s", o.test, out[max(0, len(out)-1000):])
	}
}

// removeRule returns the file that has the rule, and its source without the rule.
func (o omission) removeRule(t *testing.T) (file, source string) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if count := strings.Count(string(text), o.old); count > 0 {
			found += count
			file, source = name, strings.Replace(string(text), o.old, o.new, 1)
		}
	}
	if found != 1 {
		t.Fatalf("the rule %q is in the source %d times as `%s`, want once", o.rule, found, o.old)
	}
	return file, source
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
