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
		Long: `vipd runs on each host of a cluster. The hosts use Raft to agree on the holder of each group of virtual IPs.
A quorum lease, enforced by the kernel, ensures that two hosts never serve the same address.

A new daemon waits for ` + "`vipctl init` or `vipctl join`" + `, or joins by itself if the environment variable
VIPD_TOKEN contains a join token. Membership survives restarts.

On SIGTERM the daemon hands over its groups before it exits. On SIGHUP it rereads the node file: bonds, labels,
log.level, script_dirs and script_user take effect at once, and other keys at the next start. An invalid file
changes nothing.

With --witness the daemon only votes, so that a cluster of two hosts survives the loss of one. It needs no
privileges; ` + "`vipctl witness`" + ` on a host prints the command to run. Like every voter, a witness can change the
cluster's state if it is compromised, so run it on a machine that you trust as much as the hosts.

Exit codes: 0 clean stop, 1 failure, 2 usage error, 3 too old for its cluster (install a newer vipd).`,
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
	cmd.Flags().BoolVar(&witness, "witness", false, "only vote, and hold no addresses: needs no privileges, but must be trusted like a host")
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

// checkFile implements --check. It validates the settings that depend on this host, and prints the result.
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
