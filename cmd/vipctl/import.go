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
		Long: `import reads a keepalived.conf like keepalived 2.2, including its include files, and prints a specification for vipctl
apply. It does not need a daemon and changes nothing.

To combine the files of several nodes in one specification, use --node for each of them. Each node then gets its own
priority. A single file without --node applies to all nodes.

import prints a report to standard error, or to the file of --report. The report starts with warnings; read them
before you apply the specification. Then it has one line for each directive: kept, translated, not needed (with the
reason), or unsupported (with what to do). No directive is silently omitted. The specification may contain
keepalived's password, so only its owner can read the file.

System commands such as ` + "`pgrep mysql`" + `, and commands that differ between nodes, get wrapper scripts. --scripts DIR writes
them; copy them to /etc/vipd/scripts on each node.

If keepalived also balances load (virtual_server), it keeps doing so, without VRRP. --rest FILE writes that part of its
configuration. If that part differs between nodes, each gets its own FILE.NODE.

Some groups must not be applied yet, because keepalived and vipd would reject each other's adverts, which would
cause split brain. Such groups are commented out, with instructions above them.

import rejects a file that keepalived cannot read, or with which it would not start. It then
prints the line, and the exit code is 1.`,
		Example: "  vipctl import /etc/keepalived/keepalived.conf > vips.yaml\n" +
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
	cmd.Flags().StringArrayVar(&nodes, "node", nil, "a node and its file, as NAME=FILE; can be repeated")
	cmd.Flags().StringVar(&id, "config-id", "", "the name for selecting lines that start with @, like keepalived's -i (default: the node's or this host's name)")
	cmd.Flags().StringVar(&out, "out", "", "write the specification to this file")
	cmd.Flags().StringVar(&report, "report", "", "write the report to this file")
	cmd.Flags().StringVar(&rest, "rest", "", "write the load balancing, with which keepalived goes on, to this file")
	cmd.Flags().StringVar(&scripts, "scripts", "", "write the scripts that nodes need in /etc/vipd/scripts to this directory")
	return cmd
}

// writeScripts writes scripts that all nodes need to a directory, and others to one for each node in it.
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

// writeRest writes the part with which keepalived goes on to a file, or to one for each node, with the node's name behind it.
func writeRest(rest []importer.File, file string) error {
	if len(rest) == 0 {
		return usagef("--rest: there is no virtual_server in the configuration, so keepalived has nothing left to do")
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
			return nil, usagef("--node %s: write it as NAME=FILE", n)
		}
		if err := spec.NodeName.Check(name); err != nil {
			return nil, usagef("--node %s: %w", n, err)
		}
		sources = append(sources, importer.Source{Node: name, ID: cmp.Or(id, shortName(name)), File: file})
	}
	return sources, nil
}

// shortName returns the name that keepalived compares with lines that start with @.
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
			return err // it names what was done, and to which file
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
	return os.Chmod(out, 0o600) // also if the file was there: it may contain passwords
}
