// Package manpage generates manual pages from the help texts of cobra commands.
package manpage

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Page returns a manual page for root and all its subcommands, in the man macros of groff_man(7).
func Page(root *cobra.Command, section int, version string) string {
	var b strings.Builder
	header(&b, root.Name(), root.Short, section, version)
	b.WriteString(".SH SYNOPSIS\n")
	synopsis(&b, root)
	b.WriteString(".SH DESCRIPTION\n")
	text(&b, root.Long)
	flags(&b, ".SH OPTIONS\n", root.LocalFlags())
	if children := commands(root); len(children) > 0 {
		b.WriteString(".SH COMMANDS\n")
		for _, c := range children {
			command(&b, c)
		}
	}
	return b.String()
}

// Format returns the manual page of a file format, in section 5. example is a file whose comments explain every key.
func Format(name, summary, description, example, version string) string {
	var b strings.Builder
	header(&b, name, summary, 5, version)
	b.WriteString(".SH DESCRIPTION\n")
	text(&b, description)
	b.WriteString(".SH KEYS\n.nf\n")
	for line := range strings.Lines(example) {
		b.WriteString(escape(line))
	}
	b.WriteString(".fi\n")
	return b.String()
}

// header writes the title line and the NAME section.
func header(b *strings.Builder, name, summary string, section int, version string) {
	fmt.Fprintf(b, ".TH %s %d \"\" \"vipd %s\" \"vipd\"\n", escape(strings.ToUpper(name)), section, escape(version))
	fmt.Fprintf(b, ".SH NAME\n%s \\- %s\n", escape(name), escape(summary))
}

// command writes the sections for c and its descendants.
func command(b *strings.Builder, c *cobra.Command) {
	_, path, _ := strings.Cut(c.CommandPath(), " ")
	fmt.Fprintf(b, ".SS %s\n", escape(path))
	synopsis(b, c)
	b.WriteString(".PP\n")
	if c.Long == "" {
		text(b, c.Short+".")
	} else {
		text(b, c.Long)
	}
	flags(b, ".PP\n", c.LocalNonPersistentFlags())
	if c.Example != "" {
		b.WriteString(".PP\n")
		text(b, c.Example)
	}
	for _, child := range commands(c) {
		command(b, child)
	}
}

func commands(c *cobra.Command) []*cobra.Command {
	var shown []*cobra.Command
	for _, child := range c.Commands() {
		if child.IsAvailableCommand() {
			shown = append(shown, child)
		}
	}
	return shown
}

func synopsis(b *strings.Builder, c *cobra.Command) {
	fmt.Fprintf(b, ".B %s\n", escape(c.UseLine()))
}

// flags writes the visible flags of a set. It writes head before the first one, and nothing if there are none.
func flags(b *strings.Builder, head string, set *pflag.FlagSet) {
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		b.WriteString(head)
		head = ""
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		kind, usage := pflag.UnquoteUsage(f)
		if kind != "" {
			name += " " + strings.ToUpper(kind)
		}
		hasDefault := f.DefValue != "" && f.DefValue != "false" && f.DefValue != "0"
		if hasDefault && !strings.Contains(usage, "default") {
			usage += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(b, ".TP\n.B %s\n%s\n", escape(name), escape(usage))
	})
}

// text writes a help text as paragraphs. Indented lines are reproduced verbatim.
func text(b *strings.Builder, long string) {
	verbatim := false
	for line := range strings.SplitSeq(strings.TrimRight(long, " \t\n"), "\n") {
		indented := strings.HasPrefix(line, " ")
		switch {
		case indented && !verbatim:
			b.WriteString(".PP\n.nf\n")
		case verbatim && !indented && line != "":
			b.WriteString(".fi\n.PP\n")
		}
		if indented || line != "" {
			verbatim = indented
		}
		if line == "" && !verbatim {
			b.WriteString(".PP\n")
		} else {
			b.WriteString(escape(line) + "\n")
		}
	}
	if verbatim {
		b.WriteString(".fi\n")
	}
}

// escape makes troff print a line literally: hyphens stay ASCII, and a leading dot is not taken for a request.
func escape(line string) string {
	line = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(line)
	if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
		line = `\&` + line
	}
	return line
}
