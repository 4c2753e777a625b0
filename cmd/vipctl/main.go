// Command vipctl controls the daemon on this host and shows the state of the cluster.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"vipd/cluster/api"
	"vipd/cluster/spec"
	"vipd/cmd/manpage"
)

// version is set by the build.
var version = "dev"

const defaultSocket = "/run/vipd/vipd.sock"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // Restore the default handler, so that a second Ctrl-C kills vipctl.
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	c := &ctl{stdin: stdin, stdout: stdout, stderr: stderr}
	root := c.root()
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	return c.report(cmd, err)
}

// ctl holds the streams and global flags of one vipctl invocation.
type ctl struct {
	stdin          io.Reader
	stdout, stderr io.Writer

	socket      string
	format      string // table, json or yaml
	timeout     time.Duration
	timeoutFlag *pflag.Flag
	begun       bool // the command line was valid, so a later error is not a usage error
}

func (c *ctl) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "vipctl",
		Short: "Control a vipd cluster",
		Long: `vipctl controls a vipd cluster through the daemon on this host. You can run it on any member,
but a witness cannot change the cluster.

To create a cluster:

  one$  vipctl init                        # create a cluster with this node
  one$  vipctl token                       # print a join token
  two$  vipctl join -                      # paste the token; repeat this on the third node
  one$  vipctl apply -f vips.yaml          # configure the addresses
  one$  vipctl status                      # show which node holds each group, and why

Results are printed to standard output; progress messages and errors to standard error.

Exit codes: 0 done; 1 refused, failed, or timed out; 2 wrong usage; 3 vipd is not responding;
4 apply --exit-code found changes. status has its own exit codes, which describe the cluster's health.`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	flags := root.PersistentFlags()
	flags.StringVar(&c.socket, "socket", "", "vipd's socket (default: $VIPD_SOCKET, else "+defaultSocket+")")
	flags.StringVarP(&c.format, "output", "o", "table", "output `format`: table, json or yaml (durations in nanoseconds)")
	flags.DurationVar(&c.timeout, "timeout", 30*time.Second, "how long to wait for the result")
	c.timeoutFlag = flags.Lookup("timeout")
	root.SetIn(c.stdin)
	root.SetOut(c.stdout)
	root.SetErr(c.stderr)
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	group("Show the state:",
		c.statusCommand(), c.bondCommand(), c.checksCommand(), c.whyCommand(), c.simulateCommand(), c.doctorCommand(),
		c.eventsCommand(), c.watchCommand(), c.reportCommand(), c.versionCommand())
	group("Configure:",
		c.applyCommand(), c.rollbackCommand(), c.validateCommand(), c.getCommand(), c.groupCommand(), c.importCommand(),
		c.profileCommand(), c.schemaCommand(), c.hashPasswordCommand(), c.backupCommand(), c.restoreCommand())
	group("Operate:",
		c.moveCommand(), c.drainCommand(), c.undrainCommand(), c.readmitCommand(), c.pauseCommand(), c.resumeCommand(),
		c.drillCommand(), c.restartHoldCommand(), c.reloadCommand(), c.handOverCommand())
	group("Manage members:",
		c.initCommand(), c.tokenCommand(), c.joinCommand(), c.witnessCommand(), c.leaveCommand(),
		c.removeCommand(), c.evictCommand(), c.recoverCommand(), c.roleCommand(), c.votersCommand(), c.secretCommand())
	root.AddCommand(c.manCommand())
	c.checkCommandLines(root)
	return root
}

// checkCommandLines makes cmd and its subcommands reject unknown output formats, and also positional arguments unless
// they declare some.
func (c *ctl) checkCommandLines(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		if cmd.Args == nil {
			cmd.Args = noArguments
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if !slices.Contains([]string{"table", "json", "yaml"}, c.format) {
				return fmt.Errorf("unknown format %q: use table, json or yaml", c.format)
			}
			c.begun = true
			return run(cmd, args)
		}
	}
	for _, child := range cmd.Commands() {
		c.checkCommandLines(child)
	}
}

// noArguments is like cobra.NoArgs, but does not call an argument an unknown command if cmd has no subcommands.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && !cmd.HasSubCommands() {
		return fmt.Errorf("unexpected argument %q", args[0])
	}
	return cobra.NoArgs(cmd, args)
}

// client returns a client for this host's daemon. It calls progress with messages about a running request.
func (c *ctl) client(progress api.Progress) *api.Client {
	return api.NewClient(c.path(), progress)
}

func (c *ctl) path() string { return cmp.Or(c.socket, os.Getenv("VIPD_SOCKET"), defaultSocket) }

// Exit codes.
const (
	exitDone        = 0
	exitRefused     = 1
	exitUsage       = 2
	exitUnreachable = 3
	exitChanged     = 4 // only with --exit-code
)

// exitError is an error with an exit code of its own.
type exitError struct {
	code  int
	error // nil if there is nothing to print
}

// usageError is a usage error that is only detected while a command runs.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// report prints why cmd failed, and returns the exit code.
func (c *ctl) report(cmd *cobra.Command, err error) int {
	if err == nil {
		return exitDone
	}
	if exit, ok := errors.AsType[exitError](err); ok {
		c.report(cmd, exit.error)
		return exit.code
	}
	var problems spec.Errors
	switch {
	case !c.begun, errors.As(err, new(usageError)):
		fmt.Fprintf(c.stderr, "vipctl: %v\nUsage: %s\nSee %s --help.\n", err, cmd.UseLine(), cmd.CommandPath())
		return exitUsage
	case errors.Is(err, api.ErrUnreachable):
		fmt.Fprintln(c.stderr, "vipctl:", c.unreachable(err))
		return exitUnreachable
	case errors.As(err, &problems):
		fmt.Fprintln(c.stderr, problems) // each line starts with file and line number, as editors expect
	default:
		fmt.Fprintln(c.stderr, "vipctl:", err)
	}
	return exitRefused
}

// unreachable explains why the daemon cannot be reached, and what to do.
func (c *ctl) unreachable(err error) string {
	socket := c.path()
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "no permission to use " + socket + ": run vipctl as root or as a member of the socket's group"
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return "cannot connect to vipd at " + socket +
			": start it (systemctl start vipd), or specify its socket with --socket"
	}
	return err.Error()
}

type versions struct {
	Client string `json:"client"`
	Daemon string `json:"daemon,omitempty"` // empty if the daemon is not responding
}

func (c *ctl) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the versions of vipctl and of this host's vipd",
		Long: `version shows the versions of vipctl and of the vipd on this host. If vipd is not responding, it
shows only its own, and the exit code is 3. For the versions of other nodes, see vipctl status.`,
		Example: "  vipctl version",
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := call(cmd.Context(), c, api.StatusRequest{})
			v := versions{Client: version, Daemon: status.Version}
			return errors.Join(c.print(v, v.table), err)
		},
	}
}

func (v versions) table() string {
	text := "vipctl  " + v.Client + "\n"
	if v.Daemon != "" {
		text += "vipd    " + v.Daemon + "\n"
	}
	return text
}

// manCommand is hidden, because only package builds use it.
func (c *ctl) manCommand() *cobra.Command {
	var ofSpec bool
	cmd := &cobra.Command{
		Use:   "man",
		Short: "Print the manual page",
		Long: `man prints vipctl's manual page in groff format. It contains the same text as --help. The
distribution packages install it.`,
		Example: "  vipctl man | man -l -",
		Hidden:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cmd.Root().InitDefaultCompletionCmd()
			page := manpage.Page(cmd.Root(), 8, version)
			if ofSpec {
				page = manpage.Format("vipd-spec", "the specification of a vipd cluster", specIntroduction, spec.Reference, version)
			}
			_, err := fmt.Fprint(c.stdout, page)
			return err
		},
	}
	cmd.Flags().BoolVar(&ofSpec, "spec", false, "print the manual page of the specification instead")
	return cmd
}

const specIntroduction = `The specification is a YAML file with the virtual IPs and health checks of the whole cluster.
vipctl validate checks it, vipctl apply sets it, and vipctl get prints it.

The guides hooks.md and clouds.md in share/doc/vipd/docs/guides below /usr or /usr/local describe when the scripts run,
their environment, and the fencing token.`
