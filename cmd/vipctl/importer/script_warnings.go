package importer

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"vipd/cluster/spec"
)

// scripts returns the wrapper scripts that the nodes need, and warns about the node file settings that scripts require.
func (m *merger) scripts() (files []File) {
	var programs []program
	for _, c := range m.checks {
		if c.state.Script != nil {
			programs = append(programs, c.program)
			m.warnIfStopsKeepalived(c.program.allWords(), "write `exit 1` instead, so that the check fails")
		}
	}
	for _, g := range m.groups {
		for _, keyword := range slices.Sorted(maps.Keys(g.first.notify)) {
			programs = append(programs, g.first.notify[keyword].program)
			m.warnIfStopsKeepalived(g.first.notify[keyword].allWords(), useACheck)
		}
	}
	if len(programs) == 0 {
		return nil
	}
	dirs := []string{defaultScripts}
	for _, p := range programs {
		files = append(files, p.files(m.nodes)...)
		for _, word := range p.allWords() {
			if insecure.MatchString(filepath.Dir(word)) {
				m.warn(line{},
					"users other than root may be able to change %s, which is run or read with the privileges of "+
						"script_user; move it to a directory that only root can change, such as %s", word, defaultScripts)
			}
		}
		dir := filepath.Dir(p.script().Path)
		if !slices.ContainsFunc(dirs, func(d string) bool { return strings.HasPrefix(dir+"/", d+"/") }) {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs[1:])
	for _, f := range files {
		on := "each node"
		if f.Node != "" {
			on = "node " + f.Node
		}
		m.warn(line{}, "%s needs the script %s/%s, which runs `%s`; `vipctl import --scripts DIR` writes it", on,
			defaultScripts, f.Name, strings.TrimPrefix(strings.TrimSpace(f.Text), "#!/bin/sh\n"))
	}
	m.warn(line{}, "/etc/vipd/vipd.yaml on each node needs `script_dirs: [%s]`, and %s; "+
		"scripts and their parent directories must be owned by root and writable only by root",
		strings.Join(dirs, ", "), m.scriptUserAdvice())
	return files
}

// stopping matches a script line that stops keepalived, but not one that merely mentions its directory.
var stopping = regexp.MustCompile(`\b(?:stop|kill|killall|pkill)\b.*\bkeepalived(?:[^/\w]|$)` +
	`|\bkeepalived(?:\.service)?\b[^/].*\b(?:stop|kill)\b`)

// needingKeepalived matches a command that looks for keepalived's process or unit, or reads a file that only keepalived writes.
var needingKeepalived = regexp.MustCompile(`\b(?:killall(?: -q)* -(?:0|s ?0)|pkill -0|fuser|pidof|pgrep|ps|grep|is-active|status)\b.*` +
	`(?:(?:^|[^/\w-]|bin/)keepalived(?:\.service)?(?:[^/\w.-]|$)|\[k\]eepalived)` +
	`|\b(?:service |init\.d/)keepalived status|\b(?:keepalived|vrrp)\.(?:pid|data|stats|json)\b`)

// warnIfNeedsKeepalived warns about a check that cannot work once keepalived has stopped.
func (p *problems) warnIfNeedsKeepalived(c *check) {
	const text = "the check %s depends on keepalived itself, and changes its result when keepalived is stopped; remove that test"
	isProcess := c.kind == "process" && filepath.Base(c.command[0]) == "keepalived"
	if isProcess || needingKeepalived.MatchString(strings.Join(c.command, " ")) {
		p.warn(c.target.line, text, c.name)
	}
	if c.kind == "script" {
		for _, l := range linesMatching(c.command, needingKeepalived) {
			p.warn(l, text, c.name)
		}
	}
}

const useACheck = "if that is meant to cause a failover, add a check to the group"

// warnIfStopsKeepalived warns about a script that stops keepalived. That is a common way to cause a failover, and under
// vipd it moves nothing.
func (p *problems) warnIfStopsKeepalived(command []string, remedy string) {
	for _, l := range linesMatching(command, stopping) {
		p.warn(l, "this stops keepalived, which has no effect on vipd: %s", remedy)
	}
}

// linesMatching searches the scripts that a command names. Only those that exist on the local host can be examined.
func linesMatching(command []string, pattern *regexp.Regexp) (found []line) {
	for _, path := range command {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue // Arguments such as /dev/stdout must not be opened.
		}
		text, err := spec.ReadFile(path, spec.MaxFileSize)
		if err != nil || !filepath.IsAbs(path) || strings.HasPrefix(string(text), "\x7fELF") {
			continue
		}
		for i, s := range strings.Split(string(text), "\n") {
			if command, _, _ := strings.Cut(s, "#"); pattern.MatchString(command) {
				found = append(found, line{file: path, number: i + 1})
			}
		}
	}
	return found
}

// warnOfServerHooks warns about the load balancer's scripts for a failed server. Many database pairs rely on such a script to
// stop keepalived, and have no other check.
func (r *reader) warnOfServerHooks(lines []line) {
	for _, l := range lines {
		command := words(l.text)
		if l.only != "" || len(command) < 2 {
			continue
		}
		switch command[0] {
		case "notify_down", "quorum_down":
			r.warn(l, "%s stays with keepalived's load balancer, and cannot move a virtual IP any more; %s, "+
				"such as `tcp: \"127.0.0.1:PORT\"`", command[0], useACheck)
		case "misc_path", "notify_up", "quorum_up":
		default:
			continue
		}
		r.warnIfStopsKeepalived(strings.Fields(strings.Join(command[1:], " ")), useACheck)
	}
}

// decidesFailover matches the directives that take part in deciding which node holds the addresses.
var decidesFailover = regexp.MustCompile(`track|vrrp_script|bfd|linkbeat|interface_up_down_delays|virtual_ipaddress`)

// warnOfLostFailovers turns each unsupported directive that could change a failover into a warning, unless its line has
// one already. The report lists them too, but among hundreds of lines.
func (m *merger) warnOfLostFailovers(report Report) {
	hasWarning := map[line]bool{}
	for _, w := range m.warnings {
		hasWarning[line{file: w.File, number: w.Line}] = true
	}
	for _, e := range report {
		if at := (line{file: e.File, number: e.Line}); e.Verdict == Unsupported && decidesFailover.MatchString(e.Directive) && !hasWarning[at] {
			hasWarning[at] = true
			m.warn(at, "%s is not imported, which can change a failover: %s", e.Directive, e.Text)
		}
	}
}

// warnOfNotifyScripts warns about notify scripts that will receive other arguments, or that are better run as a prepare
// hook.
func (m *merger) warnOfNotifyScripts(g *group) {
	subject := "INSTANCE " + g.Name
	for _, node := range m.nodes {
		in := g.members[node]
		if in == nil {
			continue
		}
		// The first instance also has the scripts of the other nodes, so only those with a command for node count.
		if s := in.notify["notify"]; s != nil && s.commands[node] != nil && s.subject != subject {
			m.warn(s.line, "this script's first arguments will be `%s` instead of `%s`; adapt it if it reads them",
				subject, s.subject)
		}
	}
	if s := g.first.notify["notify_master"]; s != nil && slices.ContainsFunc(s.allWords(), isConntrack) {
		m.warn(s.line, "until this script has loaded the connections, the new holder may reset them; "+
			"run it as the group's `prepare` hook, which finishes before the addresses are served")
	}
}

func isConntrack(word string) bool { return strings.Contains(word, "conntrack") }

// warnOfUser warns about a script that has a user of its own.
func (r *reader) warnOfUser(d *directive, user string) {
	if user != r.globals.scriptUser {
		r.warn(d.line, "keepalived runs this script as %s, but vipd runs all scripts as the node's `script_user`", user)
	}
}

// scriptUserAdvice returns the script_user that the node files need.
func (m *merger) scriptUserAdvice() string {
	const byDefault = "`script_user: root` if the scripts need root privileges, as they usually have under keepalived"
	advice := make([]string, len(m.scriptUsers))
	for i, user := range m.scriptUsers {
		advice[i] = byDefault
		if user != "" {
			advice[i] = "`script_user: " + user + "`, as in keepalived"
		}
	}
	if len(slices.Compact(slices.Clone(advice))) == 1 {
		return advice[0]
	}
	for i, node := range m.nodes {
		advice[i] = "on " + node + " " + advice[i]
	}
	return strings.Join(advice, ", and ")
}
