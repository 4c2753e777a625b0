package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cmd/vipctl/doctor"
	"vipd/cmd/vipd/nodefile"
)

func (c *ctl) reportCommand() *cobra.Command {
	var config string
	cmd := &cobra.Command{
		Use:   "report [FILE]",
		Short: "Write an archive for a bug report",
		Long: `report writes a .tar.gz archive with the status, the checks, the history, the specification, the
metrics, the findings of doctor, the node file, the last 2000 lines of the daemon's journal, and the
host's addresses and routes. Anything that is unavailable is replaced by the error message, so
report also works when vipd is not running.

The archive never contains the cluster's secret. Join tokens, passwords, script arguments and URL
queries are removed from the specification and the node file. The archive does contain host names,
IP addresses and the output of your scripts, so look through it before you publish it.`,
		Example: "  sudo vipctl report\n  sudo vipctl report /tmp/host1.tar.gz",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := "vipd-report-" + time.Now().Format("20060102-150405") + ".tar.gz"
			if len(args) == 1 {
				name = args[0]
			}
			file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			if err := errors.Join(writeReport(cmd.Context(), file, c.reportEntries(config)), file.Close()); err != nil {
				return errors.Join(err, os.Remove(name))
			}
			return c.print(map[string]string{"file": name}, func() string { return "wrote " + name + "\n" })
		},
	}
	cmd.Flags().StringVar(&config, "config", nodefile.DefaultPath, "the node file")
	return cmd
}

// reportEntry is one file of a bug report.
type reportEntry struct {
	name    string
	collect func(context.Context) ([]byte, error)
}

func (c *ctl) reportEntries(config string) []reportEntry {
	return []reportEntry{
		{"version.txt", func(context.Context) ([]byte, error) { return []byte("vipctl " + version + "\n"), nil }},
		// doctor comes first, because it finds the daemon's socket in the node file.
		{"doctor.json", func(ctx context.Context) ([]byte, error) {
			ctx, cancel := context.WithTimeout(ctx, c.timeout)
			defer cancel()
			return jsonText(doctor.Examine(ctx, c.host(ctx, config)))
		}},
		{"status.json", responseAsJSON(c, api.StatusRequest{})},
		{"checks.json", responseAsJSON(c, api.ChecksRequest{})},
		// Unlike the plain specification, a backup omits the values that may be passwords.
		{"specification.json", responseAsJSON(c, api.BackupRequest{})},
		{"events.txt", func(ctx context.Context) ([]byte, error) {
			events, err := c.pastEvents(ctx, api.EventsRequest{}, -1)
			return []byte(historyText(events, false)), err
		}},
		{"metrics.txt", func(ctx context.Context) ([]byte, error) {
			metrics, err := call(ctx, c, api.MetricsRequest{})
			return metrics.Text, err
		}},
		{"node-file.yaml", func(context.Context) ([]byte, error) { return os.ReadFile(config) }},
		{"journal.txt", outputOf("journalctl", "--unit=vipd", "--lines=2000", "--output=short-precise", "--no-pager")},
		{"kernel.txt", outputOf("uname", "-a")},
		{"addresses.txt", outputOf("ip", "-details", "address")},
		{"routes.txt", outputOf("ip", "route", "show", "table", "all")},
	}
}

func responseAsJSON[Out any](c *ctl, request api.Request[Out]) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		response, err := call(ctx, c, request)
		if err != nil {
			return nil, err
		}
		return jsonText(response)
	}
}

func outputOf(program string, args ...string) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		return exec.CommandContext(ctx, program, args...).CombinedOutput()
	}
}

// secrets matches what must not appear in any file of a report. The first submatch is kept.
var secrets = []*regexp.Regexp{
	regexp.MustCompile(`(\bvipd\d+-)[\w=-]{16,}`),                    // join tokens
	regexp.MustCompile(`(\$2[aby]\$)[\w$./]+`),                       // bcrypt hashes
	regexp.MustCompile(`(\b(?:password|auth_pass|secret): +)[^\n]+`), // values in YAML
	regexp.MustCompile(`(://)[^/@\s"]+@`),                            // credentials in URLs
	regexp.MustCompile(`(://[^?\s"]+\?)[^\s"]+`),                     // queries of URLs
}

func redact(text []byte) []byte {
	for _, secret := range secrets {
		text = secret.ReplaceAll(text, []byte("${1}REDACTED"))
	}
	return text
}

// writeReport writes the entries as a compressed tar archive. An entry that cannot be collected gets the error as its
// content.
func writeReport(ctx context.Context, w io.Writer, entries []reportEntry) error {
	compressor := gzip.NewWriter(w)
	archive := tar.NewWriter(compressor)
	for _, entry := range entries {
		content, err := entry.collect(ctx)
		if err != nil {
			content = fmt.Appendf(content, "unavailable: %s\n", strings.TrimSpace(err.Error()))
		}
		content = redact(content)
		header := &tar.Header{
			Name: "vipd-report/" + entry.name, Mode: 0o600, Size: int64(len(content)), ModTime: time.Now(),
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return errors.Join(ctx.Err(), archive.Close(), compressor.Close())
}
