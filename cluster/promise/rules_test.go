package promise

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var rules = flag.String("rules", "a grant names its claim",
	"leave out the rules whose names match, one at a time; -long: all")

// omission is a rule, and the change of the source that removes it.
type omission struct {
	rule     string
	file     string
	old, new string
	by       string // the test that finds what happens then
	finds    *regexp.Regexp
}

var (
	twoAnswer = regexp.MustCompile(`two members answer|would give the address to nobody else|answer for 10\.`)
	unheld    = regexp.MustCompile(`addresses are held|nobody has an address|nobody ever has the address again`)
	failed    = regexp.MustCompile(`--- FAIL`)
)

const (
	mind   = "EveryOrder/the_member_changes_its_mind$"
	starts = "EveryOrder/the_member_changes_its_mind,_and_the_voter_starts"
	lease  = "EveryOrder/the_lease_changes"
	spared = "EveryOrder/the_member_spares_a_voter,_and_promises"
	random = "RandomFaults"
)

var omissions = []omission{
	{"a voter keeps its word for longer than a lease", "promise.go",
		"return lease + lease/100 + t.Margin", "return lease", mind, twoAnswer},
	{"a member counts from when it asked", "member.go",
		"		m.answer(now, ev)\n", "		ev.End = now.Add(m.timing.Lease)\n		m.answer(now, ev)\n", mind, twoAnswer},
	{"an address has one owner", "voterrules.go",
		"	first, owner := v.first(address), v.owners[address]\n",
		"	first, owner := v.first(address), (*session)(nil)\n", random, twoAnswer},
	{"a majority has to promise", "promise.go",
		"return voters/2 + 1", "return max(1, voters/2)", "EveryOrder/two_voters$", twoAnswer},
	{"a voter is silent after a start", "voter.go",
		"v.silentUntil = now.Add(v.timing.Promise(v.longest))", "v.silentUntil = now", starts, twoAnswer},
	{"a grant names its claim", "memberrules.go",
		"x != nil && x.Number == g.Number", "x != nil", mind, twoAnswer},
	{"nothing is left of an earlier session", "memberrules.go",
		"		m.reset(p, a.Session, a.Number)\n		return\n",
		"		p.session, p.number, p.news = a.Session, a.Number, true\n		return\n", random, twoAnswer},
	{"old Asks do nothing", "voter.go",
		"case s != nil && ev.Number <= s.asked:", "case false:", random, twoAnswer},
	{"old Answers do nothing", "memberrules.go",
		"|| a.Number < p.number {", "{", random, twoAnswer},
	{"an Ask names its session", "voter.go",
		"case s == nil || ev.Session != s.number || ev.Idle != s.idle:", "case s == nil:", "Recorded", failed},
	{"an address is off the host before the member lets go", "memberrules.go",
		"			a.open, a.removing, a.kept = false, true, 0\n", "			a.open = false\n			m.letGo(a)\n", random, twoAnswer},
	{"nothing is given back before that", "memberrules.go",
		"|| m.removing && p.session == 0 {", "{", random, twoAnswer},
	{"older voters are refused", "voter.go",
		"if ev.Voters < v.configured {", "if false {", random, twoAnswer},
	{"who counts by newer voters is not answered", "voter.go",
		"case ev.Voters > v.configured:", "case false:", "RemovedVoter", failed},
	{"voters change slowly", "simulate_test.go",
		"|| w.now < w.votersMayChange {", "{", random, twoAnswer},
	{"a new number frees", "voterrules.go",
		"if s.claims[c.Address].Number != c.Number {", "if false {", random, unheld},
	{"a minority makes way", "memberrules.go",
		"		m.makeWay(p, rival)\n", "		_ = rival\n", random, unheld},
	{"a holder makes way if a majority says so", "memberrules.go",
		"(m.outrun[a.Address])) >= majority(len(m.voters.Names)) {", "(m.outrun[a.Address])) >= 1 {", "Outages", failed},
	{"the chosen one gets an address that is not used yet", "memberrules.go",
		" || a.unused && rival.Line == a.Line)", ")", "Unused", failed},
	{"promises of earlier voters count", "memberrules.go",
		"end = max(end, a.kept)", "", "Outages", failed},
	{"they end with a session", "memberrules.go",
		"			m.forgetKept()\n", "", "EarlierVoters", failed},
	{"a process that goes on gives back what the one before waited for", "memory.go",
		"		r.Addresses = append(r.Addresses, x)\n", "		if a.open {\n			r.Addresses = append(r.Addresses, x)\n		}\n", "ResumedMember", failed},
	{"claims only with a majority", "memberrules.go",
		"		if backed && !p.idle {", "		if !p.idle {", "Outages", unheld},
	{"without a majority a member begins anew", "memberrules.go",
		"	if m.backed && !backed {", "	if false {", "Outages", unheld},
	{"a resumed voter remains silent", "memory.go",
		"v.silentUntil, v.configured, v.voters = m.SilentUntil,", "v.silentUntil, v.configured, v.voters = 0,", starts, twoAnswer},
	{"the disk knows the longest lease", "voterrules.go",
		"lease := min(a.Lease, v.longest)", "lease := a.Lease", lease, twoAnswer},
	{"a shortened lease is announced", "voterrules.go",
		"a.End.Add(lease-a.Lease)", "a.End", lease, twoAnswer},
	{"the longest lease is lowered when it is covered", "voter.go",
		"if !s.idle && s.promised.After(covered) {", "if false && s.promised.After(covered) {", lease, twoAnswer},
	{"a silent voter does not lower it", "voter.go",
		"		if v.silentUntil != 0 {\n			return nil\n		}\n", "", lease, twoAnswer},
	{"the memory has a shorter lease before the disk", "voter.go",
		"v.longest, v.unsaved = need, true", "v.longest = need", "Resumed", failed},
	{"what was promised is saved before it is told", "voter.go",
		"actions = slices.Insert(actions, 0, VoterAction(Save{}))",
		"actions = slices.Insert(actions, len(actions), VoterAction(Save{}))", "Resumed", failed},
	{"the end of an idle session is forgotten", "idle.go",
		"	m.reset(p, 0, m.asks)\n", "", spared, twoAnswer},
	{"a session is idle for as long as it lasts", "voterrules.go",
		"(s.applied != 0 || s.idle != a.Idle)", "(s.applied != 0)", "OutagesWithWitness", failed},
	{"who claims at a spare voter wakes the others", "voterrules.go",
		"			v.endIdle()\n", "", "IdleMember", failed},
	{"a host keeps what it needs", "idle.go",
		"if a.open && m.promisedBy", "if false && m.promisedBy", spared, twoAnswer},
	{"the next process does not go on with an idle session", "memory.go",
		"		if p.idle {", "		if false {", "IdleSession", failed},
	{"the former process is named last", "memberrules.go",
		"Run: m.run, Session:", "Run: m.run, Former: m.former, Session:", "NextProcess", regexp.MustCompile("are left")},
}

// Without any one of these rules, two hosts answer, or an address has no holder for ever, or something else is wrong that a
// test sees.
func TestEachRuleIsNeeded(t *testing.T) {
	chosen := regexp.MustCompile(*rules)
	for _, o := range omissions {
		t.Run(o.rule, func(t *testing.T) {
			without := o.leaveOut(t)
			if !*long && !chosen.MatchString(o.rule) {
				return
			}
			run := exec.Command(build(t, o.file, without), "-test.run", o.by, "-test.failfast", "-long", "-everything", "-clusters", "300")
			out, _ := run.CombinedOutput()
			if !o.finds.Match(out) {
				t.Errorf("without this rule, %s finds nothing:\n%s", o.by, out[max(0, len(out)-1000):])
			}
		})
	}
}

// leaveOut returns the source of the file without the rule.
func (o omission) leaveOut(t *testing.T) string {
	source, err := os.ReadFile(o.file)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(source), o.old) != 1 {
		t.Fatalf("the rule is not in %s as `%s`", o.file, o.old)
	}
	return strings.Replace(string(source), o.old, o.new, 1)
}

// build builds the tests of this package with another text in one file.
func build(t *testing.T, file, text string) string {
	dir := t.TempDir()
	other, overlay, binary := filepath.Join(dir, "other.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "promise.test")
	file, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{file: other}})
	if err == nil {
		err = os.WriteFile(other, []byte(text), 0o600)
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
