package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/migrate"
	"vipd/cluster/spec"
)

type backupResult struct {
	File    string   `json:"file"`
	Bytes   int      `json:"bytes"`
	Cluster string   `json:"cluster"`
	Index   uint64   `json:"index"`
	Groups  int      `json:"groups"`
	Checks  int      `json:"checks"`
	Secrets []string `json:"withheld,omitempty"` // values that were omitted because they may be passwords
}

func (c *ctl) backupCommand() *cobra.Command {
	var r api.BackupRequest
	var force, redact bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write the cluster's configuration to a file",
		Long: `backup writes the cluster's groups, checks and profile, and the settings of vipctl voters, to a file
with a checksum, for vipctl restore. The file also lists the members, for information only. If FILE
is -, backup writes to standard output.

The backup includes values that may be passwords: VRRP passwords, script arguments and URL queries.
The file is therefore readable only by its owner. --redact omits those values, and such a backup
restores completely only into a cluster that still knows them. The backup never contains the
cluster's secret: nodes that join again get it with a token.

When backup returns, the file has been synced to disk and verified. A failed backup leaves no file
behind. An existing file is replaced only with --force.`,
		Example: `  vipctl backup vipd-$(date +%F).backup
  vipctl backup - | age -r KEY > vipd.backup.age`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Secrets = r.Secrets && !redact
			b, err := call(cmd.Context(), c, r)
			if err != nil {
				return err
			}
			text, err := b.Marshal()
			if err != nil {
				return err
			}
			if args[0] == "-" {
				_, err := c.stdout.Write(text)
				return err
			}
			if err := writeBackup(args[0], text, force); err != nil {
				return err
			}
			result := backupResult{
				File: args[0], Bytes: len(text), Cluster: b.Cluster, Index: b.Index,
				Groups: len(b.Groups), Checks: len(b.Checks), Secrets: b.Withheld,
			}
			return c.print(result, func() string { return backupText(result) })
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "replace an existing file")
	cmd.Flags().BoolVar(&r.Secrets, "secrets", true, "include VRRP passwords, script arguments and URL queries")
	cmd.Flags().BoolVar(&redact, "redact", false, "omit VRRP passwords, script arguments and URL queries")
	cmd.MarkFlagsMutuallyExclusive("secrets", "redact")
	return cmd
}

func backupText(r backupResult) string {
	text := fmt.Sprintf("%s: cluster %s at index %d, groups: %d, checks: %d\n",
		r.File, r.Cluster, r.Index, r.Groups, r.Checks)
	if len(r.Secrets) > 0 {
		text += fmt.Sprintf("omitted %s; a new cluster cannot restore the groups that need them\n", strings.Join(r.Secrets, ", "))
	}
	return text
}

// writeBackup writes a backup to a temporary file, verifies it, and renames it into place.
func writeBackup(name string, text []byte, replace bool) error {
	if _, err := os.Lstat(name); err == nil && !replace {
		return fmt.Errorf("%s already exists; choose another name, or use --force to replace it", name)
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	f, err := os.CreateTemp(dir.Name(), "."+filepath.Base(name)+".*") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	written, err := os.ReadFile(f.Name())
	if err != nil {
		return err
	}
	if _, err := migrate.ParseBackup(name, written); err != nil {
		return fmt.Errorf("verify the backup: %w", err)
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	return dir.Sync()
}

func (c *ctl) restoreCommand() *cobra.Command {
	var r api.RestoreRequest
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore the cluster's configuration from a backup",
		Long: `restore replaces the cluster's groups, checks and profile with those in a file from vipctl backup. If
FILE is -, it reads standard input. The change is atomic. restore checks the file first, and rejects
one that is damaged, incomplete, or from a newer version. --dry-run prints what would change.

The settings of vipctl voters are restored too, unless the backup has the defaults. Like apply,
restore needs a confirmation or --prune to remove a served address.

A backup made with --redact, or by an earlier release without --secrets, lacks the values that may be
passwords. restore takes them from the cluster's current or earlier specifications. If a group still
lacks one, restore leaves that group as it is, restores the rest, and exits with 1. It prints such
groups for you to complete and pass to vipctl group set.

The cluster may be the original one or a new one, created with vipctl init. restore does not
change its members or undo a drain, and groups that already exist stay on their nodes. The
generations that scripts receive from then on are higher than those of both the backup and the cluster.`,
		Example: `  vipctl restore vipd.backup --dry-run
  vipctl restore vipd.backup
  age -d vipd.backup.age | vipctl restore -`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, text, err := c.read(args[0], spec.MaxBackupSize+1<<10) // The header line comes on top.
			if err != nil {
				return err
			}
			r.Backup, err = migrate.ParseBackup(name, text)
			if err != nil {
				return err
			}
			result, err := callToChange(cmd.Context(), c, &r, &r.Prune, &r.Revision, args[0])
			if err != nil {
				return err
			}
			if err := c.print(result, func() string { return restoreText(r.Backup, result, paintFor(c.stdout)) }); err != nil {
				return err
			}
			return incompleteError(result)
		},
	}
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only print what would change")
	cmd.Flags().BoolVar(&r.Force, "force", false, "restore even if a new address is a gateway of the hosts; implies --prune")
	pruneFlag(cmd, &r.Prune)
	return cmd
}

func restoreText(b spec.Backup, r api.RestoreResult, p paint) string {
	text := fmt.Sprintf("backup of cluster %s, made %s on %s\n", b.Cluster, b.Made.Format(time.RFC3339), b.By)
	if r.Voting != nil {
		text += fmt.Sprintf("~ voters: limit %d (0: none), replaced after %v\n", r.Voting.Limit, r.Voting.ReplaceDelay())
	}
	if r.Profile != nil {
		text += fmt.Sprintf("~ profile %s → %s\n", profileText(r.Profile.From), profileText(r.Profile.To))
	}
	if r.LastGeneration != 0 {
		text += fmt.Sprintf("~ generations continue above %d\n", r.LastGeneration)
	}
	applied := applyText(r.ApplyResult, p)
	if r.Voting != nil || r.Profile != nil {
		applied = strings.TrimPrefix(applied, noChanges+"\n")
	}
	text += applied
	if r.Incomplete != nil {
		if rest, err := spec.Marshal(*r.Incomplete); err == nil {
			text += "\n# Not restored. Replace each " + spec.NotShown + ", and pass this to `vipctl group set -f -`.\n" + string(rest)
		}
	}
	return text
}

// incompleteError names what a restore has left out. It returns nil if that is nothing.
func incompleteError(r api.RestoreResult) error {
	if r.Incomplete == nil {
		return nil
	}
	var names []string
	for _, g := range r.Incomplete.Groups {
		names = append(names, "group "+g.Name)
	}
	if len(names) == 0 {
		names = []string{"checks that no group uses"}
	}
	return fmt.Errorf("cannot restore %s, because the backup omits %s", strings.Join(names, ", "), strings.Join(r.Missing, ", "))
}
