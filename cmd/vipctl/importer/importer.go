// Package importer converts keepalived configuration files to a vipd specification, and reports how each directive was
// handled.
//
// An import has three stages. expand.go and quotes.go turn files into lines. directives.go interprets the lines with
// keyword tables, which live in files named after their blocks, such as vrrp_instance.go. Finally the merger combines
// the nodes' configurations: each node keeps its behaviour, or a warning names the difference.
//
// Mistakes that keepalived 2.2 tolerates are handled in the same way, with a warning where they matter. A file is
// rejected if keepalived could not parse it or would drop one of its instances.
package importer

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cluster/status"
)

// Source is a configuration file to be read.
type Source struct {
	// Node is the node that the file belongs to. If it is empty, the file applies to every node.
	Node string
	// ID is matched against lines that start with @. It corresponds to keepalived's -i, which defaults to the short
	// host name.
	ID   string
	File string
}

// Result is the merged specification, with everything that the operator needs to know about it.
type Result struct {
	spec.Spec
	// Drafts are groups that must not be applied until something has been changed on the peers or nodes.
	Drafts []Draft `json:"drafts,omitempty"`
	// Scripts must be installed in /etc/vipd/scripts before the specification is applied.
	Scripts []File `json:"scripts,omitempty"`
	// Rest is the load balancing configuration, which keepalived continues to run.
	Rest   []File `json:"rest,omitempty"`
	Report Report `json:"report"`
	// Warnings should be read before the specification is applied.
	Warnings spec.Errors `json:"warnings,omitempty"`
}

// Text returns the warnings followed by the report, one per line.
func (r Result) Text() string {
	var b strings.Builder
	for _, w := range r.Warnings {
		w.Text = "warning: " + w.Text
		fmt.Fprintln(&b, w)
	}
	for _, d := range r.Drafts {
		for _, p := range d.Prerequisites {
			p.Text = "warning: the group " + d.Group.Name + " is commented out until this is done: " + p.Text
			fmt.Fprintln(&b, p)
		}
	}
	for _, e := range r.Report {
		fmt.Fprintln(&b, e)
	}
	return b.String()
}

// Draft is a group that must not be applied yet.
type Draft struct {
	Group         state.Group `json:"group"`
	Prerequisites spec.Errors `json:"prerequisites"` // changes to make before it is applied
}

// Import reads files as keepalived would. Either every source names its node, or there is a single source without one.
// If a file cannot be converted, the error is of type spec.Errors.
func Import(sources ...Source) (Result, error) {
	m := merger{includedBy: map[string]line{}}
	for _, s := range sources {
		if slices.Contains(m.nodes, s.Node) {
			return Result{}, fmt.Errorf("there are two files for node %s", s.Node)
		}
		r, err := read(s)
		if err != nil {
			return Result{}, err
		}
		m.add(r)
	}
	if len(m.rejected) > 0 {
		return Result{}, m.rejected
	}
	m.complete()
	out := Result{}
	for valid := false; !valid; {
		out.Spec, out.Drafts = m.result()
		var err error
		valid, err = m.validate(out.Spec)
		if err != nil {
			return Result{}, err
		}
	}
	out.Report = m.report.deduplicated()
	out.Scripts = m.scripts()
	out.Rest = collapseIdentical(m.rest)
	m.warnOfShorterTimeout()
	m.warnOfLostFailovers(out.Report)
	for _, warning := range status.IneffectiveChecks(out.Groups, out.Checks) {
		m.warn(line{file: sources[0].File}, "%s; keepalived behaves in the same way", warning)
	}
	if len(out.Rest) > 0 {
		m.warn(line{file: sources[0].File},
			"keepalived must keep running for load balancing, without VRRP: `vipctl import --rest FILE` writes that "+
				"part of the configuration, with instructions")
	}
	if len(m.groups) == 0 {
		m.warn(line{file: sources[0].File},
			"no virtual IPs were found; applying `groups: []` removes all groups from a cluster")
	}
	out.Warnings = oncePerFile(m.warnings)
	return out, nil
}

// oncePerFile removes each warning that repeats an earlier one about another line of the same file.
func oncePerFile(warnings spec.Errors) spec.Errors {
	seen := map[spec.Problem]bool{}
	return slices.DeleteFunc(warnings, func(w spec.Problem) bool {
		w.Line = 0
		isDuplicate := seen[w]
		seen[w] = true
		return isDuplicate
	})
}

// groupKey extracts the group name and address index from a specification key.
var groupKey = regexp.MustCompile(`^groups\[(.*?)\](?:\.addresses\[(\d+)\])?`)

// validate applies vipd's rules. A group that keepalived accepts but vipd does not becomes a draft, after which the
// remainder must be validated again.
func (m *merger) validate(s spec.Spec) (valid bool, err error) {
	var found, others spec.Errors
	if err := spec.Validate(s); err == nil || !errors.As(err, &found) {
		return true, err
	}
	for _, p := range found {
		key := groupKey.FindStringSubmatch(p.Key)
		if key == nil {
			others = append(others, m.locate(p))
			continue
		}
		g := m.groups[slices.IndexFunc(m.groups, func(g *group) bool { return g.Name == key[1] })]
		at := g.first.directive
		if n, err := strconv.Atoi(key[2]); err == nil {
			i := slices.IndexFunc(s.Groups, func(o state.Group) bool { return o.Name == g.Name })
			ip := s.Groups[i].Addresses[n].Prefix.Addr()
			at = g.first.lineOf(ip)
		}
		g.first.requires(at, "%s: %s", p.Text, p.Remedy)
	}
	if len(others) > 0 {
		return false, others
	}
	return false, nil
}

// locate attributes a check's problem to the file that defines the check.
func (m *merger) locate(p spec.Problem) spec.Problem {
	for _, c := range m.checks {
		if strings.HasPrefix(p.Key, "checks["+c.state.Name+"]") {
			p.File = c.File
			p.Line = c.Line
		}
	}
	return p
}

// YAML returns the specification in the format of `vipctl apply`. Drafts are commented out, below their prerequisites.
func (r Result) YAML() (string, error) {
	text, err := spec.Marshal(r.Spec)
	if err != nil || len(r.Drafts) == 0 {
		return string(text), err
	}
	var b strings.Builder
	b.Write(text)
	b.WriteString("\n# Applying these groups now would cause split brain or an outage. First:\n")
	drafts := spec.Spec{Checks: r.Spec.Checks}
	for _, d := range r.Drafts {
		drafts.Groups = append(drafts.Groups, d.Group)
		for _, p := range d.Prerequisites {
			fmt.Fprintf(&b, "# - %s\n", p.Error())
		}
	}
	text, err = spec.Marshal(drafts)
	if err != nil {
		return "", err
	}
	_, groups, _ := strings.Cut("\n"+string(text), "\ngroups:\n")
	if len(r.Spec.Groups) == 0 {
		b.WriteString("# Then remove the line `groups: []`, and uncomment these lines:\n")
		groups = "groups:\n" + groups
	} else {
		b.WriteString("# Then uncomment these lines:\n")
	}
	for line := range strings.Lines(groups) {
		b.WriteString("#" + line)
	}
	return b.String(), nil
}
