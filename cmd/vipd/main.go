// Command vipd keeps virtual IP addresses available on a group of Linux hosts.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"vipd/cluster/core/state"
	"vipd/cluster/script"
	"vipd/cluster/unit"
	"vipd/cmd/manpage"
	"vipd/cmd/vipd/nodefile"
	"vipd/cmd/vipd/web"
)

// version is set by the build.
var version = "dev"

// Exit codes.
const (
	exitFailed = 1
	exitUsage  = 2
	exitTooOld = 3 // The cluster requires a newer vipd. The unit does not restart the daemon after this code.
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// failure marks a runtime error, as opposed to a usage error.
type failure struct{ error }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	cmd := newCommand(stdout, stderr)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	fmt.Fprintln(stderr, "vipd:", err)
	return exitCode(err)
}

func exitCode(err error) int {
	var failed failure
	switch {
	case !errors.As(err, &failed):
		return exitUsage
	case errors.As(failed.error, new(*state.TooOldError)):
		return exitTooOld
	}
	return exitFailed
}

// flags holds the command line.
type flags struct {
	config    string
	dataDir   string
	advertise string
	witness   bool

	// Each of these selects something else to do than running the daemon.
	check          bool
	guard          bool
	cleanUp        bool
	restoreBonds   bool
	keep           string
	printReference bool
	printMan       bool
	http           bool
	helper         bool
	rootHelper     string
}

// loadNodeFile reads the node file, and overrides its settings with those from the command line.
func (f flags) loadNodeFile() (nodefile.File, error) {
	file, err := nodefile.Load(f.config)
	if err != nil {
		return nodefile.File{}, err
	}
	return file.WithFlags(f.witness, f.advertise, f.dataDir)
}

func newCommand(stdout, stderr io.Writer) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "vipd",
		Short: "Keep virtual IP addresses available on a cluster of hosts",
		Long: `vipd runs on each host of a cluster. The hosts use Raft to agree on the holder of each group of virtual IPs.
A quorum lease, enforced by the kernel, prevents split brain in partitions, crashes and hangs.

A new daemon waits for ` + "`vipctl init` or `vipctl join`" + `, or joins by itself if the environment variable
VIPD_TOKEN contains a join token. Membership survives restarts.

On SIGTERM the daemon hands over its groups before it exits. On SIGHUP it rereads the node file: bonds, labels,
log.level, script_dirs, script_user and services take effect at once, and other keys at the next start. An
invalid file changes nothing.

With --witness the daemon only votes, so that a cluster of two hosts survives the loss of one. It needs no
privileges; ` + "`vipctl witness`" + ` on a host prints the command to run. A witness cannot configure the hosts, but a
compromised one can cause an outage or split brain.

Exit codes: 0 clean stop, 1 failure, 2 usage error, 3 too old for its cluster (install a newer vipd).`,
		Args:          cobra.NoArgs,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := execute(cmd, f, stdout, stderr); err != nil {
				return failure{err}
			}
			return nil
		},
	}
	set := cmd.Flags()
	set.StringVar(&f.config, "config", nodefile.DefaultPath, "the path of the node file")
	set.BoolVar(&f.witness, "witness", false,
		"only vote, and hold no addresses; a witness needs no privileges")
	set.StringVar(&f.advertise, "advertise", "",
		"the `HOST[:PORT]` at which other nodes reach this one, if it is behind NAT")
	set.StringVar(&f.dataDir, "data", "",
		"keep the node's data and its socket (vipd.sock) in `DIRECTORY`, overriding the node file")
	set.BoolVar(&f.check, "check", false, "check the node file and exit")
	set.BoolVar(&f.guard, "guard", false,
		"block the cluster's virtual IPs on this host until vipd runs, and exit; used at boot")
	set.BoolVar(&f.cleanUp, "clean-up", false,
		"release the virtual IPs of a daemon that has exited, and exit; used by the unit")
	set.BoolVar(&f.restoreBonds, "restore-bonds", false,
		"create the bonds of the last working configuration, even if the node file is invalid, and exit; used at boot")
	set.StringVar(&f.keep, "keep", "", "kill `UNIT` when this host's lease for it ends; used by vipd-lease@.service")
	set.BoolVar(&f.printReference, "print-reference", false, "print a node file that documents every key, and exit")
	set.BoolVar(&f.printMan, "print-man", false, "print the manual page and exit")
	set.BoolVar(&f.http, "http", false, "run the HTTP listener; the daemon starts this process itself")
	set.BoolVar(&f.helper, "helper", false, "run scripts and watch the lease; the daemon starts this process itself")
	set.StringVar(&f.rootHelper, script.RootHelperFlag, "", "run scripts as root; the helper starts this process itself")
	_ = set.MarkHidden("print-man") // MarkHidden fails only for an unknown flag.
	_ = set.MarkHidden("http")
	_ = set.MarkHidden("helper")
	_ = set.MarkHidden(script.RootHelperFlag)
	cmd.SetOut(stdout)
	cmd.SetErr(stderr)
	return cmd
}

// execute does what the flags select. By default it runs the daemon.
func execute(cmd *cobra.Command, f flags, stdout, stderr io.Writer) error {
	ctx := cmd.Context()
	switch {
	case f.printMan:
		_, err := io.WriteString(stdout, manpage.Page(cmd, 8, version))
		return err
	case f.printReference:
		_, err := io.WriteString(stdout, nodefile.Reference())
		return err
	case f.http:
		return web.Run(os.Stdin, stderr)
	case f.helper:
		return serveHelper(ctx, f.dataDir, stdout, stderr)
	case f.rootHelper != "":
		return script.ServeRoot(ctx, f.rootHelper, script.Builtins{unit.StateQuery: new(unit.Bus).Query})
	case f.keep != "":
		return keep(ctx, f.keep, stderr)
	case f.cleanUp:
		return cleanUp(f, stderr)
	case f.restoreBonds:
		return restoreBonds(ctx, f.config, f.dataDir, stderr)
	case f.guard:
		file, err := f.loadNodeFile()
		if err != nil {
			return err
		}
		return guard(file, newLogger(file.Log, slog.LevelInfo, stderr, isJournal(stderr)))
	case f.check:
		return checkNodeFile(f, stdout)
	}
	if err := serve(ctx, f, stderr); err != nil {
		// The host must stay reachable even if the daemon cannot run.
		return errors.Join(err, restoreBonds(ctx, f.config, f.dataDir, stderr))
	}
	return nil
}

// checkNodeFile implements --check. It also validates the settings that depend on this host, such as user names.
func checkNodeFile(f flags, stdout io.Writer) error {
	file, err := f.loadNodeFile()
	if err != nil {
		return err
	}
	if file, err = nodefile.Resolve(file); err != nil {
		return err
	}
	if _, err := file.Access(); err != nil {
		return err
	}
	verdict := "is valid"
	if _, err := os.Stat(f.config); errors.Is(err, fs.ErrNotExist) {
		verdict = "does not exist, and the defaults are valid"
	}
	_, err = fmt.Fprintf(stdout, "%s %s for node %s\n", f.config, verdict, file.Node)
	return err
}
