package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/bcrypt"

	"vipd/cluster/spec"
	"vipd/cmd/vipd/nodefile"
)

func (c *ctl) schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema node|spec",
		Short: "Print the JSON Schema of the node file or of the specification, for editors",
		Long: `schema prints a JSON Schema of the node file or of the specification. Editors use it to complete
keys and mark errors. It describes keys, types and values. Only vipd --check and vipctl validate
check the rules that involve several values.

With the YAML language server, save the schema and name it in the first line of the file:

  # yaml-language-server: $schema=/etc/vipd/spec.schema.json`,
		Example:   "  vipctl schema spec > spec.schema.json\n  vipctl schema node > node.schema.json",
		ValidArgs: []string{"node", "spec"},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(_ *cobra.Command, args []string) error {
			s := spec.Schema()
			if args[0] == "node" {
				s = nodefile.Schema()
			}
			text, err := jsonText(s)
			if err != nil {
				return err
			}
			return c.print(s, func() string { return string(text) })
		},
	}
}

func (c *ctl) hashPasswordCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "hash-password",
		Short: "Print the hash of a password, for the HTTP listener",
		Long: `hash-password reads a password from the first line of standard input, and prints its bcrypt hash for
the key http.password in the node file. The password itself is not stored anywhere.`,
		Example: `  systemd-ask-password | vipctl hash-password      # does not echo the password
  pwgen 20 1 | tee /dev/tty | vipctl hash-password`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if isTerminal(c.stdin) {
				fmt.Fprint(c.stderr, "Password: ")
			}
			password := strings.TrimRight(readLine(cmd.Context(), c.stdin), "\r\n")
			if password == "" {
				return usagef("no password on standard input")
			}
			hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
			if err != nil {
				return err
			}
			fmt.Fprintln(c.stdout, string(hash))
			return nil
		},
	}
}
