package importer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"vipd/cluster/spec"
	"vipd/vrrp"
)

// directive is a parsed line together with its entry in the report.
type directive struct {
	*Entry
	line      line
	words     []string
	parts     Report                // the directives in its block
	byKeyword map[string]*directive // for a top-level block, the last occurrence of each keyword in it
}

// keyword describes how to handle a directive. read may override the verdict.
type keyword struct {
	verdict  Verdict
	text     string
	defaults string // space-separated values that match vipd's behaviour
	read     func(*reader, *directive)
	block    table                     // the directives allowed in its block
	values   func(*reader, *directive) // reads each line of a block of values
	end      func(*reader, *directive) // called after the closing brace
}

// table lists the directives that a block may contain. Verdicts that depend on the rest of the file are decided by the
// finish methods, and those that depend on other nodes by the merger.
type table map[string]keyword

// addAll adds keywords that share a verdict and a reason.
func (t table) addAll(v Verdict, text string, names ...string) {
	for _, name := range names {
		t[name] = keyword{verdict: v, text: text}
	}
}

// settings adds the keywords that exist both in an instance and, with a prefix, in global_defs.
func (t table) settings(prefix string) {
	t["smtp_alert"] = keyword{verdict: Unsupported, text: mailText, defaults: off}
	t[prefix+"down_timer_adverts"] = keyword{
		verdict:  Unsupported,
		text:     "vipd always waits for three missed adverts; raise advert_int instead, here and on the peers",
		defaults: "3",
	}
	t.addAll(Unsupported, "vipd announces each address only on its own interface", prefix+"garp_extra_if",
		prefix+"vmac_garp_intvl")
	for _, name := range []string{
		"lower_prio_no_advert", "higher_prio_send_advert", "owner_ignore_adverts", "check_unicast_src",
		"skip_check_adv_addr",
	} {
		t.addAll(NotNeeded, tuningText, prefix+name)
	}
	for _, name := range []string{
		"master_delay", "master_repeat", "master_refresh", "master_refresh_repeat", "lower_prio_delay",
		"lower_prio_repeat", "interval",
	} {
		t.addAll(Translated, announceText, prefix+"garp_"+name)
	}
	t.addAll(Translated, announceText, prefix+"gna_interval")
}

// reader interprets one node's configuration.
type reader struct {
	problems
	node     string // empty if the file applies to every node
	lines    []line
	included map[string]line // see expander
	blocks   []string        // the blocks that enclose the current line
	report   Report

	globals   globals
	instances []*instance
	groups    []*syncGroup
	checks    []*check
	rules     int    // number of virtual_rules without a priority
	rest      string // the configuration that remains with keepalived

	// The blocks that are currently open.
	instance  *instance
	group     *syncGroup
	byKeyword map[string]*directive // of the outermost block
	tracker   *tracker
	check     *check
}

// read reads a configuration with its includes. The error is of type spec.Errors if keepalived would reject the
// configuration or drop an instance.
func read(s Source) (*reader, error) {
	e := expander{id: s.ID, variables: map[string]string{"_INSTANCE": s.ID, "_HASH": "#", "_BANG": "!"}, included: map[string]line{}}
	if err := e.file(s.File, 0); err != nil {
		return nil, err
	}
	e.checkID()
	r := &reader{
		problems: e.problems,
		node:     s.Node,
		lines:    e.lines,
		included: e.included,
		globals:  globals{version: vrrp.V2, strict: new(false), checksumV2: new(false)},
	}
	if len(r.rejected) == 0 {
		r.block(keyword{block: top()}, nil)
	}
	if len(r.rejected) == 0 {
		r.finish()
		all, _ := blocks(e.lines)
		r.rest = loadBalancing(all)
		r.warnOfServerHooks(e.lines)
		for _, in := range r.instances {
			in.guardDirect(directServers(all))
		}
	}
	if len(r.rejected) > 0 {
		return nil, append(r.hints, r.rejected...)
	}
	return r, nil
}

// block reads up to the closing brace of a block or, at the top level, to the end of the input. Like keepalived, it
// ignores unknown words, and ignores a stray opening brace but not the matching closing one.
func (r *reader) block(k keyword, within *directive) {
	for len(r.lines) > 0 {
		l := r.lines[0]
		r.lines = r.lines[1:]
		switch {
		case l.only != "":
			r.record(l).setVerdict(NotNeeded, onlyOnPrefix+"%s", l.only)
		case l.text == "}" && within != nil:
			return
		case l.text == "}":
			r.warn(l, "unmatched }")
		case l.text == "{":
			r.warn(l, "unexpected {; the next } closes the enclosing block")
		default:
			r.directive(l, k)
		}
	}
	if within != nil {
		r.warn(within.line, "%s is not closed by a }", redact(within.line.text))
	}
}

// record adds an entry to the report.
func (r *reader) record(l line) *Entry {
	path := append(slices.Clone(r.blocks), redact(l.text))
	e := &Entry{File: l.file, Line: l.number, Directive: strings.Join(path, " / ")}
	r.report = append(r.report, e)
	return e
}

// essential lists the directives whose loss would drop an instance or an address.
var essential = []string{"vrrp_instance", "virtual_ipaddress", "virtual_ipaddress_excluded"}

// directive reads one line, and the block that it opens.
func (r *reader) directive(l line, within keyword) {
	d := &directive{Entry: r.record(l), line: l}
	d.words = words(l.text)
	if len(d.words) == 0 {
		r.warnIgnored(d, "keepalived ignores this line because of an unclosed quote")
		return
	}
	if within.values != nil {
		d.setVerdict(within.verdict, "%s", within.text)
		within.values(r, d)
		return
	}
	name := d.words[0]
	k, known := within.block[name]
	switch {
	case !known && slices.Contains(essential, name):
		where := "outside all blocks"
		if len(r.blocks) > 0 {
			where = "inside the block " + r.blocks[len(r.blocks)-1]
		}
		r.reject(l, "%s is %s, where keepalived ignores it: check for a missing or extra brace above", name, where)
		return
	case !known:
		r.unknown(d, within.block)
		return
	case len(d.words) > 1 && slices.Contains(strings.Fields(k.defaults), d.words[1]):
		d.setVerdict(NotNeeded, "the default")
		return
	}
	d.setVerdict(k.verdict, "%s", k.text)
	if len(r.blocks) == 0 {
		d.byKeyword = map[string]*directive{}
		r.byKeyword = d.byKeyword
	} else {
		r.byKeyword[name] = d
	}
	if k.read != nil {
		k.read(r, d)
	}
	r.body(d, k)
}

// body reads the block that follows d, if there is one.
func (r *reader) body(d *directive, k keyword) {
	ignored := k.block == nil && k.values == nil // The contents of the block, if there is one, do not matter.
	switch {
	case len(r.lines) > 0 && r.lines[0].text == "{":
		r.lines = r.lines[1:]
	case ignored:
		return
	default:
		r.warn(d.line, "%s is not followed by a {", redact(d.line.text))
	}
	r.blocks = append(r.blocks, strings.Join(d.words[:min(len(d.words), 2)], " "))
	from := len(r.report)
	if ignored {
		r.skipBlock()
	} else {
		r.block(k, d)
	}
	r.blocks = r.blocks[:len(r.blocks)-1]
	d.parts = r.report[from:]
	if k.end != nil {
		k.end(r, d)
	}
}

// unknown reports a word that keepalived does not recognize in this place, usually a typo.
func (r *reader) unknown(d *directive, t table) {
	d.setVerdict(NotNeeded, "keepalived ignores this unknown keyword")
	const text = "keepalived ignores the unknown keyword %s%s"
	if suggestion := didYouMean(d.words[0], slices.Sorted(maps.Keys(t))); suggestion != "" {
		r.hint(d.line, text, d.words[0], suggestion)
	} else {
		r.warn(d.line, text, d.words[0], "")
	}
}

// didYouMean returns a "did you mean" suffix if word resembles a known one, and otherwise "".
func didYouMean(word string, known []string) string {
	if name := spec.Nearest(word, known); name != "" {
		return fmt.Sprintf("; did you mean `%s`?", name)
	}
	return ""
}

// skipBlock discards lines up to and including the brace that closes the current block.
func (r *reader) skipBlock() {
	for depth := 1; depth > 0 && len(r.lines) > 0; r.lines = r.lines[1:] {
		switch r.lines[0].text {
		case "{":
			depth++
		case "}":
			depth--
		}
	}
}

// value returns the keyword's argument. A missing argument is fatal, as in keepalived.
func (r *reader) value(d *directive) string {
	if len(d.words) < 2 {
		r.reject(d.line, "%s needs a value, or its quote is not closed", d.words[0])
		return ""
	}
	return d.words[1]
}

// problems collects the errors and warnings for a set of files.
type problems struct {
	rejected spec.Errors // fatal: keepalived would exit or drop an instance
	warnings spec.Errors // to be read before the specification is applied
	hints    spec.Errors // possible causes of a later refusal
}

// hint adds a warning that is also shown if the file is rejected, because it may be the cause.
func (p *problems) hint(l line, format string, args ...any) {
	p.warn(l, format, args...)
	p.hints = append(p.hints, p.warnings[len(p.warnings)-1])
}

func (p *problems) reject(l line, format string, args ...any) {
	p.rejected = append(p.rejected, problemAt(l, format, args...))
}

func (p *problems) warn(l line, format string, args ...any) {
	p.warnings = append(p.warnings, problemAt(l, format, args...))
}

func problemAt(l line, format string, args ...any) spec.Problem {
	return spec.Problem{File: l.file, Line: l.number, Text: fmt.Sprintf(format, args...)}
}
