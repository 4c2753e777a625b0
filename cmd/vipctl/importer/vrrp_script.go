package importer

import (
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"vipd/cluster/state"
)

// check is a block that defines a health check, such as vrrp_script, together with its translation.
type check struct {
	*directive
	kind    string // script, process, file or interface
	name    string // keepalived's name; state.Name is set once the check is tracked
	state   state.Check
	target  *directive // names what is checked
	command []string
	program program // of a script
	leftOut bool
	// isTracked is set if an instance refers to the check, even without effect.
	isTracked bool
	// weighted is set when a weight was read.
	weighted bool
	node     string
	// differs is set if the nodes' definitions conflict. Groups that depend on the check then become drafts.
	differs *directive
}

// Limits of vipd's checks.
const (
	maxInterval  = time.Hour
	maxInARow    = 1000
	maxProcesses = 65535
)

func checkKeyword(t table) keyword {
	t["weight"] = keyword{verdict: Kept, read: (*reader).weight}
	return keyword{verdict: Translated, text: "becomes a check", read: (*reader).beginCheck, block: t, end: (*reader).endCheck}
}

func scriptTable() table {
	return table{
		"script":    {verdict: Kept, read: (*reader).script},
		"interval":  {verdict: Kept, read: func(r *reader, d *directive) { r.interval(d, &r.check.state.Interval) }},
		"timeout":   {verdict: Kept, read: func(r *reader, d *directive) { r.interval(d, &r.check.state.Timeout) }},
		"rise":      {verdict: Kept, read: func(r *reader, d *directive) { r.number(d, &r.check.state.Rise, 1, maxInARow) }},
		"fall":      {verdict: Kept, read: func(r *reader, d *directive) { r.number(d, &r.check.state.Fall, 1, maxInARow) }},
		"init_fail": {verdict: Kept, read: func(r *reader, _ *directive) { r.check.state.InitFail = true }},
		"user":      {verdict: Translated, text: userText},
	}
}

func processTable() table {
	delay := keyword{verdict: Translated, text: "in whole seconds, as the number of consecutive runs to fail and to recover",
		read: (*reader).delay}
	t := table{
		"process":         {verdict: Kept, read: (*reader).target},
		"quorum":          {verdict: Kept, read: func(r *reader, d *directive) { r.number(d, &r.check.state.Process.Quorum, 1, maxProcesses) }},
		"quorum_max":      {verdict: Kept, read: func(r *reader, d *directive) { r.number(d, &r.check.state.Process.QuorumMax, 0, maxProcesses) }},
		"delay":           delay,
		"terminate_delay": delay,
		"fork_delay":      delay,
		"full_command":    {verdict: Kept, read: func(r *reader, _ *directive) { r.check.state.Process.FullCommand = true }},
	}
	t.all(Unsupported, noneText, "param_match")
	return t
}

func fileTable() table {
	return table{
		"file": {verdict: Translated, text: "read every second; a file that is missing counts as 0", read: (*reader).target},
		"init_file": {verdict: Unsupported,
			text: "vipd does not write the file; have a service do that at boot if it should begin with another number than 0", usual: "0"},
	}
}

// interval reads a number of seconds. keepalived stores it as 32-bit microseconds and treats 0 as 1.
func (r *reader) interval(d *directive, to *time.Duration) {
	var n int
	if r.number(d, &n, 0, 4294) {
		*to = min(time.Duration(max(n, 1))*time.Second, maxInterval)
	}
}

// delay converts a process delay to fall and rise counts, given that the check runs once a second.
func (r *reader) delay(d *directive) {
	var t time.Duration
	if !r.seconds(d, &t, time.Microsecond, time.Hour) {
		return
	}
	inARow := min(int(math.Ceil(t.Seconds())), maxInARow)
	if d.words[0] != "fork_delay" {
		r.check.state.Fall = inARow
	}
	if d.words[0] != "terminate_delay" {
		r.check.state.Rise = inARow
	}
}

// weight reads "weight N [reverse]". keepalived accepts any number for scripts; clamping it changes nothing, because
// priorities range from 1 to 254. For processes and files, the first weight wins.
func (r *reader) weight(d *directive) {
	c, limit := &r.check.state, state.MaxWeight
	if r.check.kind == "script" {
		limit = math.MaxInt32
	} else if r.check.weighted {
		d.is(NotNeeded, "keepalived takes the first")
		return
	}
	r.check.weighted = true
	if r.number(d, &c.Weight, -limit, limit) {
		c.Weight = min(max(c.Weight, -state.MaxWeight), state.MaxWeight)
		c.Reverse = len(d.words) > 2 && d.words[2] == "reverse"
	}
}

// target reads the name of a process or file.
func (r *reader) target(d *directive) {
	r.value(d)
	r.check.target, r.check.command = d, d.words[1:]
}

func (r *reader) script(d *directive) {
	command, more, ok := r.command(d)
	if !ok {
		return
	}
	r.check.target, r.check.command = d, command
	if len(more) > 0 {
		r.warn(d.line, "keepalived runs %s without %s; put the whole command in quotes, if it should have them", command[0],
			strings.Join(more, " "))
	}
}

func (r *reader) beginCheck(d *directive) {
	c := &check{directive: d, name: r.value(d), node: r.node, state: state.Check{Interval: time.Second, Rise: 1, Fall: 1}}
	c.kind = d.words[0][strings.LastIndexByte(d.words[0], '_')+1:]
	switch c.kind {
	case "process":
		c.state.Process = &state.ProcessCheck{Quorum: 1, QuorumMax: -1}
	case "file":
		c.state.Weight = 1
	}
	r.check = c
}

// checkOf returns the check with the given kind and name, or nil.
func (r *reader) checkOf(kind, name string) *check {
	if i := slices.IndexFunc(r.checks, func(c *check) bool { return c.kind == kind && c.name == name }); i >= 0 {
		return r.checks[i]
	}
	return nil
}

func (r *reader) endCheck(d *directive) {
	c := r.check
	if first := r.checkOf(c.kind, c.name); first != nil {
		r.duplicate(d, first.directive)
		return
	}
	r.checks = append(r.checks, c)
	if c.state.Timeout == 0 {
		c.state.Timeout = c.state.Interval
	}
	switch {
	case len(c.command) == 0:
		c.leaveOut(Unsupported, "it names nothing to check, so keepalived ignores it too")
	case c.kind == "script":
		c.finishScript()
	case c.kind == "process":
		c.finishProcess()
	case !filepath.IsAbs(c.command[0]):
		c.leaveOut(Unsupported, "its path is not absolute; add a check by hand")
	default:
		c.state.File = filepath.Clean(c.command[0])
	}
}

func (c *check) finishScript() {
	c.program = program{name: validName(c.name), commands: map[string][]string{c.node: c.command}}
	if how := builtIn(strings.Join(c.command, " "), &c.state); how != "" {
		c.target.is(Translated, "%s", how)
		return
	}
	c.state.Script = c.program.script()
	c.program.reported(c.target)
}

func (c *check) finishProcess() {
	p := c.state.Process
	if p.QuorumMax == 0 {
		c.leaveOut(Unsupported, "vipd cannot require a process to be absent; add a script check by hand")
		return
	}
	if p.QuorumMax < p.Quorum {
		p.QuorumMax = 0 // there is none, or keepalived ignores it
	}
	p.Name = strings.Join(c.command, " ")
	if p.FullCommand = p.FullCommand || strings.Contains(p.Name, " "); p.FullCommand {
		c.target.is(Translated, "compared with the whole command line")
	} else if name := filepath.Base(p.Name); name != p.Name {
		p.Name = name
		c.target.is(Translated, "looked for by its name, %s", name)
	}
}

// leaveOut drops the check and reports why.
func (c *check) leaveOut(v Verdict, why string) {
	c.leftOut = true
	c.is(v, "%s", why)
	c.parts.leaveOut("a check")
}
