// Command vipd keeps virtual IP addresses available on a group of Linux hosts.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"vipd/cluster/state"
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
	exitTooOld = 3 // too old for its cluster: a restart would not help, see packaging/vipd.service
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// failure is an error of the daemon, as opposed to one of the command line.
type failure struct{ error }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	cmd := command(stdout, stderr)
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

func command(stdout, stderr io.Writer) *cobra.Command {
	var config, data, advertise string
	var check, reference, man, guardOnly, bondsOnly, http, witness bool
	cmd := &cobra.Command{
		Use:   "vipd",
		Short: "Keep virtual IP addresses alive on a group of hosts",
		Long: `vipd runs on each host of a cluster. The hosts agree by Raft who holds each group of virtual addresses;
a lease, which the kernel enforces, ensures that two hosts never answer for the same address.

A daemon without a cluster waits for ` + "`vipctl init` or `vipctl join`" + `. What it joined survives
restarts. Stopped with SIGTERM, it hands its groups over first. On SIGHUP it reads the node file again: bonds,
log.level, script_dirs and script_user change at once, other keys with the next start, and the log says which did; a
file with a mistake changes nothing.

With a join token in the environment variable VIPD_TOKEN, a daemon without a cluster joins that one by itself.

With --witness the daemon runs as any user, on any kernel, also in a container with published ports. It votes, so that two
other hosts survive the loss of one. ` + "`vipctl witness`" + ` on one of them prints the command to run. A witness can vote in many
clusters: it joins each that it gets a token of, also if VIPD_TOKEN has several, with spaces between them.

Exit codes: 0 stopped cleanly, 1 failed, 2 wrong usage, 3 too old for its cluster: a newer vipd has to be installed.`,
		Args:          cobra.NoArgs,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			switch {
			case man:
				_, err = io.WriteString(stdout, manpage.Page(cmd, 8, version))
			case reference:
				_, err = io.WriteString(stdout, nodefile.Reference())
			case http:
				err = web.Run(os.Stdin, stderr)
			case bondsOnly:
				err = restoreBonds(cmd.Context(), config, data, stderr)
			default:
				var file nodefile.File
				if file, err = nodefile.Load(config); err == nil {
					file, err = file.With(witness, advertise, data)
				}
				if err != nil {
					break
				}
				switch {
				case guardOnly:
					err = guard(file, newLogger(file.Log, slog.LevelInfo, stderr, toJournal(stderr)))
				case check:
					err = checkFile(stdout, config, file)
				default:
					err = serve(cmd.Context(), config, file, stderr)
				}
			}
			isDaemon := !man && !reference && !http && !bondsOnly && !guardOnly && !check
			if err != nil && isDaemon {
				err = errors.Join(err, restoreBonds(cmd.Context(), config, data, stderr))
			}
			if err != nil {
				return failure{err}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&config, "config", nodefile.DefaultPath, "the node file")
	cmd.Flags().BoolVar(&witness, "witness", false, "only vote, and hold no addresses: this needs no rights, and no access to the service network")
	cmd.Flags().StringVar(&advertise, "advertise", "", "`HOST[:PORT]` where the other nodes reach this one, if that is not its own address")
	cmd.Flags().StringVar(&data, "data", "", "the `DIRECTORY` for the node's data and its socket, vipd.sock, instead of those in the node file")
	cmd.Flags().BoolVar(&check, "check", false, "check the node file and exit")
	cmd.Flags().BoolVar(&guardOnly, "guard", false, "block the cluster's addresses on this host until vipd runs, and exit; for use at boot, before the network starts")
	cmd.Flags().BoolVar(&bondsOnly, "restore-bonds", false, "create the bonds of the last configuration that worked, even if the node file is invalid, and exit; for use at boot")
	cmd.Flags().BoolVar(&reference, "print-reference", false, "print the reference configuration, with every key, and exit")
	cmd.Flags().BoolVar(&man, "print-man", false, "print the manual page and exit")
	cmd.Flags().BoolVar(&http, "http", false, "be the HTTP listener, which the daemon starts")
	_ = cmd.Flags().MarkHidden("print-man") // fails only for an unknown flag
	_ = cmd.Flags().MarkHidden("http")
	cmd.SetOut(stdout)
	cmd.SetErr(stderr)
	return cmd
}

// checkFile implements --check: it checks the parts of a node file that depend on this host, and prints the result.
func checkFile(stdout io.Writer, path string, file nodefile.File) error {
	file, err := nodefile.Resolve(file)
	if err != nil {
		return err
	}
	if _, err := file.Access(); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "%s is valid, for node %s\n", path, file.Node)
	return err
}
