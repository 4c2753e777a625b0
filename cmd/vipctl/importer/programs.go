package importer

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"vipd/cluster/core/state"
)

// defaultScripts is the default of script_dirs in the node file.
const defaultScripts = "/etc/vipd/scripts"

// program is the command that keepalived runs for a check or a notify directive.
type program struct {
	name     string              // file name of the wrapper script, if one is needed
	commands map[string][]string // by node; never empty
}

// noOp is the command of a node whose file lacks a script that another node's has.
var noOp = []string{"true"}

// separateWrappers gives every program its own wrapper name. The names come from keepalived's, which are unique only
// within one file and one kind of block.
func (m *merger) separateWrappers() {
	taken := map[string]bool{}
	claim := func(p *program, d *directive) {
		name := unusedName(p.name, func(name string) bool { return taken[name] })
		taken[name] = true
		if name != p.name {
			p.name = name
			p.noteWrapper(d)
		}
	}
	for _, c := range m.checks {
		if c.state.Script != nil {
			claim(&c.program, c.target)
			c.state.Script = c.program.script()
		}
	}
	for _, g := range m.groups {
		for _, keyword := range slices.Sorted(maps.Keys(g.first.notify)) {
			script := g.first.notify[keyword]
			claim(&script.program, script.directive)
		}
	}
}

// Directories that do not belong in script_dirs: those that contain programs for all purposes, and those that users other
// than root can write to.
var (
	unsuitable = regexp.MustCompile(`^/(etc|opt|srv|var|usr(/local)?(/lib|/libexec|/share)?)?$|/s?bin$|^/root(/|$)`)
	insecure   = regexp.MustCompile(`^/(home|tmp|var/tmp|dev/shm|run/(user|lock))(/|$)`)
)

// direct returns the command if all nodes run the same one and vipd can run it without a wrapper. Otherwise it returns
// nil.
func (p program) direct() *state.ScriptCheck {
	command := p.firstCommand()
	for _, other := range p.commands {
		if !slices.Equal(command, other) {
			return nil
		}
	}
	path := filepath.Clean(command[0])
	if dir := filepath.Dir(path); !filepath.IsAbs(path) || unsuitable.MatchString(dir) || insecure.MatchString(dir) {
		return nil
	}
	return &state.ScriptCheck{Path: path, Args: command[1:]}
}

// firstCommand returns the command of the node whose name sorts first.
func (p program) firstCommand() []string {
	return p.commands[slices.Min(slices.Collect(maps.Keys(p.commands)))]
}

// allWords returns the words of all nodes' commands, sorted and without duplicates.
func (p program) allWords() []string {
	words := slices.Concat(slices.Collect(maps.Values(p.commands))...)
	slices.Sort(words)
	return slices.Compact(words)
}

// script returns what vipd runs: the command itself or its wrapper.
func (p program) script() *state.ScriptCheck {
	if s := p.direct(); s != nil {
		return s
	}
	path := defaultScripts + "/" + p.name
	for _, command := range p.commands {
		if command[0] == path {
			path += ".node" // a script must not run itself
		}
	}
	return &state.ScriptCheck{Path: path}
}

// noteWrapper notes in the report if the directive's command needs a wrapper.
func (p program) noteWrapper(d *directive) {
	if p.direct() == nil {
		d.setVerdict(Translated, "runs through the wrapper script %s", p.script().Path)
	}
}

// files returns the wrapper scripts for the nodes. A node whose file lacks the command gets that of the first node.
func (p program) files(nodes []string) (files []File) {
	if p.direct() != nil {
		return nil
	}
	for _, node := range nodes {
		command, ok := p.commands[node]
		if !ok {
			command = p.firstCommand()
		}
		files = append(files,
			File{Node: node, Name: filepath.Base(p.script().Path), Text: "#!/bin/sh\n" + shellLine(command) + "\n"})
	}
	return collapseIdentical(files)
}

// harmless matches a word that needs no quotes in sh.
var harmless = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellLine quotes a command for sh. A command that starts with < is a redirection, as in `</dev/tcp/HOST/PORT`, and is
// passed through.
func shellLine(command []string) string {
	if strings.HasPrefix(command[0], "<") {
		return strings.Join(command, " ")
	}
	line := "exec"
	for _, w := range command {
		if !harmless.MatchString(w) {
			w = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
		line += " " + w
	}
	return line + ` "$@"`
}
