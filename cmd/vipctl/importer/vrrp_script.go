package importer

import (
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/state"
)

// check is a block that defines a health check, such as vrrp_script, together with its translation.
type check struct {
	*directive
	kind    string // script, process, file or interface
	name    string // keepalived's name; state.Name is set once the check is tracked
	state   state.Check
	target  *directive // the line that names the script, process or file
	command []string   // the arguments of that line
	program program    // only for a script
	omitted bool       // the check cannot be translated or is not needed
	// isTracked is set if an instance refers to the check, even without effect.
	isTracked bool
	// hasLostUse is set if an instance that is not imported refers to the check.
	hasLostUse bool
	// weighted is set once a weight has been read.
	weighted bool
	node     string
	// differs is set if the nodes' definitions conflict. Groups that depend on the check then become drafts.
	differs *directive
}

// Limits of vipd's checks.
const (
	maxInterval  = time.Hour
	maxRuns      = 1000
	maxProcesses = 65535
)

// checkKeyword returns the keyword for a block that defines a check. t has the directives of its kind.
func checkKeyword(t table) keyword {
	t["weight"] = keyword{verdict: Kept, read: (*reader).weight}
	return keyword{
		verdict: Translated,
		text:    "becomes a check",
		read:    (*reader).beginCheck,
		block:   t,
		end:     (*reader).endCheck,
	}
}

// kept returns a keyword that vipd supports unchanged.
func kept(read func(*reader, *directive)) keyword { return keyword{verdict: Kept, read: read} }

// scriptTable returns the directives of vrrp_script.
func scriptTable() table {
	return table{
		"script":    kept((*reader).script),
		"interval":  kept(func(r *reader, d *directive) { r.interval(d, &r.check.state.Interval) }),
		"timeout":   kept(func(r *reader, d *directive) { r.interval(d, &r.check.state.Timeout) }),
		"rise":      kept(func(r *reader, d *directive) { r.number(d, &r.check.state.Rise, 1, maxRuns) }),
		"fall":      kept(func(r *reader, d *directive) { r.number(d, &r.check.state.Fall, 1, maxRuns) }),
		"init_fail": kept(func(r *reader, _ *directive) { r.check.state.InitFail = true }),
		"user": {
			verdict: Translated,
			text:    userText,
			read:    func(r *reader, d *directive) { r.warnOfUser(d, r.value(d)) },
		},
	}
}

// processTable returns the directives of vrrp_track_process.
func processTable() table {
	delay := keyword{
		verdict: Translated,
		text:    "becomes `fall` and `rise`, rounded up to whole seconds",
		read:    (*reader).delay,
	}
	t := table{
		"process":         kept((*reader).target),
		"full_command":    kept(func(r *reader, _ *directive) { r.check.state.Process.FullCommand = true }),
		"delay":           delay,
		"terminate_delay": delay,
		"fork_delay":      delay,
		"quorum": kept(func(r *reader, d *directive) {
			r.number(d, &r.check.state.Process.Quorum, 1, maxProcesses)
		}),
		"quorum_max": kept(func(r *reader, d *directive) {
			r.number(d, &r.check.state.Process.QuorumMax, 0, maxProcesses)
		}),
	}
	t.addAll(Unsupported, noneText, "param_match")
	return t
}

// fileTable returns the directives of track_file.
func fileTable() table {
	return table{
		"file": {verdict: Translated, text: "read every second; a missing file counts as 0", read: (*reader).target},
		"init_file": {
			verdict:  Unsupported,
			text:     "vipd does not write the file; create it at boot if its initial value is not 0",
			defaults: "0",
		},
	}
}

// interval reads a number of seconds. keepalived stores it as 32-bit microseconds and treats 0 as 1.
func (r *reader) interval(d *directive, to *time.Duration) {
	var n int
	if r.number(d, &n, 0, math.MaxUint32/1_000_000) {
		*to = min(time.Duration(max(n, 1))*time.Second, maxInterval)
	}
}

// delay converts a process delay to fall and rise counts, given that the check runs once a second. Its first run may come
// at the very start of the delay.
func (r *reader) delay(d *directive) {
	var t time.Duration
	if !r.seconds(d, &t, time.Microsecond, time.Hour) {
		return
	}
	runs := min(int(math.Ceil(t.Seconds()))+1, maxRuns)
	if d.words[0] != "fork_delay" {
		r.check.state.Fall = runs
	}
	if d.words[0] != "terminate_delay" {
		r.check.state.Rise = runs
	}
}

// weight reads "weight N [reverse]". keepalived accepts any number for scripts; clamping it changes nothing, because
// priorities range from 1 to 254. For processes and files, the first weight wins.
func (r *reader) weight(d *directive) {
	c := &r.check.state
	limit := state.MaxWeight
	if r.check.kind == "script" {
		limit = math.MaxInt32
	} else if r.check.weighted {
		d.setVerdict(NotNeeded, "keepalived uses the first weight")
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
	r.check.target = d
	r.check.command = d.words[1:]
}

func (r *reader) script(d *directive) {
	command, extra, ok := r.command(d)
	if !ok {
		return
	}
	r.check.target = d
	r.check.command = command
	if len(extra) > 0 {
		r.warn(d.line, "keepalived runs %s without %s; to pass arguments, put the whole command in quotes", command[0],
			strings.Join(extra, " "))
	}
}

func (r *reader) beginCheck(d *directive) {
	c := &check{
		directive: d,
		kind:      d.words[0][strings.LastIndexByte(d.words[0], '_')+1:], // such as "file" for vrrp_track_file
		name:      r.value(d),
		node:      r.node,
		state:     state.Check{Interval: time.Second, Rise: 1, Fall: 1},
	}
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
		c.omit(Unsupported, "the block names nothing to check, so keepalived ignores it too")
	case c.kind == "script":
		c.finishScript()
	case c.kind == "process":
		c.finishProcess()
	case !filepath.IsAbs(c.command[0]):
		c.omit(Unsupported, "the path is not absolute; add a check by hand")
	default:
		c.state.File = filepath.Clean(c.command[0])
	}
	if !c.omitted {
		r.warnIfNeedsKeepalived(c)
	}
}

func (c *check) finishScript() {
	c.program = program{name: validName(c.name), commands: map[string][]string{c.node: c.command}}
	if how := builtIn(strings.Join(c.command, " "), &c.state); how != "" {
		c.target.setVerdict(Translated, "%s", how)
		return
	}
	c.state.Script = c.program.script()
	c.program.noteWrapper(c.target)
}

func (c *check) finishProcess() {
	p := c.state.Process
	if p.QuorumMax == 0 {
		c.omit(Unsupported, "vipd cannot require a process to be absent; add a script check by hand")
		return
	}
	if p.QuorumMax < p.Quorum {
		p.QuorumMax = 0 // The maximum is unset, or keepalived ignores it.
	}
	p.Name = strings.Join(c.command, " ")
	p.FullCommand = p.FullCommand || strings.Contains(p.Name, " ")
	if p.FullCommand {
		c.target.setVerdict(Translated, "compared with the whole command line")
	} else if name := filepath.Base(p.Name); name != p.Name {
		p.Name = name
		c.target.setVerdict(Translated, "matched by its base name, %s", name)
	}
}

// omit drops the check and reports why.
func (c *check) omit(v Verdict, why string) {
	c.omitted = true
	c.setVerdict(v, "%s", why)
	c.parts.omit("a check")
}
