package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"vipd/cluster/api"
)

func TestReportHasTheStatusButNoSecrets(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "vipd.yaml")
	err := os.WriteFile(config, []byte("# vipd1-hunter2hunter2hunter2\nhttp: {password: $2a$10$hunter2}\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	d := &daemon{
		status: api.Status{Summary: "web is served by n1."},
		checks: api.CheckList{Checks: []api.CheckStatus{{What: "http http://user:hunter2@db/health?key=hunter2"}}},
	}
	archive := filepath.Join(dir, "report.tar.gz")
	args := []string{"report", archive, "--config", config, "--socket", serve(t, d)}
	if got := vipctl(t.Context(), "", args...); got.code != exitDone {
		t.Fatalf("exit %d: %s", got.code, &got.stderr)
	}
	content := string(must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(archive))))))))
	if !strings.Contains(content, "web is served by n1.") || !strings.Contains(content, "password: REDACTED") {
		t.Error("the status or the node file is missing")
	}
	if strings.Contains(content, "hunter2") {
		t.Error("the report contains a secret")
	}
	if got := vipctl(t.Context(), "", args...); got.code != exitRefused {
		t.Errorf("an existing file was overwritten: exit %d", got.code)
	}
}
