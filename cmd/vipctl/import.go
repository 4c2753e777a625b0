package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"vipd/cluster/spec"
	"vipd/cmd/vipctl/importer"
)

func (c *ctl) importCommand() *cobra.Command {
	var nodes []string
	var id, out, report, scripts, rest string
	cmd := &cobra.Command{
		Use:   "import FILE | import --node NAME=FILE ...",
		Short: "Convert keepalived's configuration to a specification",
		Long: `import reads a keepalived.conf and its include files the way keepalived 2.2 does, and prints a
specification for vipctl apply. It needs no daemon and changes nothing.

To combine the files of several nodes in one specification, use --node for each of them. Each node
then gets its own priority. A single file without --node applies to all nodes.

import prints a report to standard error, or to the file of --report. The report starts with
warnings; read them before you apply the specification. Then it has one line for each directive:
kept, translated, not needed (with the reason), or unsupported (with what to do). No directive is
silently omitted. The specification may contain keepalived's password, so only its owner can read
the file of --out.

System commands such as ` + "`pgrep mysql`" +
			`, and commands that differ between nodes, get wrapper scripts. --scripts DIR writes
them; copy them to /etc/vipd/scripts on each node.

If keepalived also does load balancing (virtual_server), keep running it for that, without VRRP.
--rest FILE writes the configuration that it needs. If that differs between nodes, each node gets
its own FILE.NODE.

Some groups must not be applied while keepalived is running, because the two would reject each
other's adverts and cause split brain. Such groups are commented out, with instructions above them.

If keepalived itself would reject the file, import prints the offending line and exits with 1.`,
		Example: "  vipctl import /etc/keepalived/keepalived.conf --out vips.yaml\n" +
			"  vipctl import --node web1=web1.conf --node web2=web2.conf --out vips.yaml --report report.txt",
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			sources, err := importSources(args, nodes, id)
			if err != nil {
				return err
			}
			result, err := importer.Import(sources...)
			if err != nil {
				return err
			}
			if scripts != "" {
				if err := writeScripts(result.Scripts, scripts); err != nil {
					return err
				}
			}
			if rest != "" {
				if err := writeRest(result.Rest, rest); err != nil {
					return err
				}
			}
			return c.printImport(result, out, report)
		},
	}
	cmd.Flags().StringArrayVar(&nodes, "node", nil, "a node and its file, as `NAME=FILE`; can be repeated")
	cmd.Flags().StringVar(&id, "config-id", "",
		"the name that selects @ lines, like keepalived -i (default: the node's or this host's name)")
	cmd.Flags().StringVar(&out, "out", "", "write the specification to this file")
	cmd.Flags().StringVar(&report, "report", "", "write the report to this file")
	cmd.Flags().StringVar(&rest, "rest", "", "write keepalived's remaining load balancer configuration to this file")
	cmd.Flags().StringVar(&scripts, "scripts", "",
		"write the scripts that nodes need in /etc/vipd/scripts to this directory")
	return cmd
}

// writeScripts writes the scripts that all nodes share to dir, and node-specific ones to dir/NODE.
func writeScripts(scripts []importer.File, dir string) error {
	for _, s := range scripts {
		to := filepath.Join(dir, s.Node)
		if err := os.MkdirAll(to, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, s.Name), []byte(s.Text), 0o755); err != nil {
			return err
		}
	}
	return nil
}

// writeRest writes keepalived's remaining configuration to file, or to file.NODE if it differs between nodes.
func writeRest(rest []importer.File, file string) error {
	if len(rest) == 0 {
		return usagef("--rest: the configuration has no virtual_server, so keepalived is no longer needed")
	}
	for _, f := range rest {
		name := file
		if f.Node != "" {
			name += "." + f.Node
		}
		if err := os.WriteFile(name, []byte(f.Text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func importSources(args, nodes []string, id string) ([]importer.Source, error) {
	if (len(args) == 1) == (len(nodes) > 0) {
		return nil, usagef("import needs either one FILE, or --node NAME=FILE for each node")
	}
	if len(args) == 1 {
		name, err := os.Hostname()
		return []importer.Source{{File: args[0], ID: cmp.Or(id, shortName(name))}}, err
	}
	var sources []importer.Source
	for _, n := range nodes {
		name, file, ok := strings.Cut(n, "=")
		if !ok || file == "" {
			return nil, usagef("--node %s: expected NAME=FILE", n)
		}
		if err := spec.NodeName.Check(name); err != nil {
			return nil, usagef("--node %s: %w", n, err)
		}
		sources = append(sources, importer.Source{Node: name, ID: cmp.Or(id, shortName(name)), File: file})
	}
	return sources, nil
}

// shortName returns a host name without its domain, which is what keepalived matches against @ lines.
func shortName(host string) string {
	name, _, _ := strings.Cut(host, ".")
	return name
}

func (c *ctl) printImport(r importer.Result, out, report string) error {
	text, err := r.YAML()
	if err != nil {
		return err
	}
	if report != "" {
		if err := os.WriteFile(report, []byte(r.Text()), 0o644); err != nil {
			return err
		}
	} else if c.format == "table" {
		fmt.Fprint(c.stderr, r.Text())
	}
	if out == "" {
		return c.print(r, func() string { return text })
	}
	if err := os.WriteFile(out, []byte(text), 0o600); err != nil {
		return err
	}
	return os.Chmod(out, 0o600) // WriteFile keeps the mode of an existing file, and the text may contain passwords.
}
