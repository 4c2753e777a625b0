package importer

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/spec"
)

var update = flag.Bool("update", false, "rewrite the golden files in testdata")

// samples is the directory of the sample configurations.
const samples = "testdata/"

// Complete configurations produce the golden specification and report, and the specification is valid.
func TestImport(t *testing.T) {
	for _, tt := range []struct {
		name    string
		sources []Source
	}{
		{"tutorial", []Source{{Node: "web1", ID: "web1", File: samples + "tutorial/web1.conf"},
			{Node: "web2", ID: "web2", File: samples + "tutorial/web2.conf"}}},
		{"one", []Source{{ID: "web1", File: samples + "tutorial/web1.conf"}}},
		{"big", []Source{{Node: "lb1", ID: "lb1", File: samples + "big/keepalived.conf"},
			{Node: "lb2", ID: "lb2", File: samples + "big/keepalived.conf"}}},
		{"haproxy", []Source{{Node: "lb1", ID: "lb1", File: "testdata/haproxy-a.conf"},
			{Node: "lb2", ID: "lb2", File: "testdata/haproxy-b.conf"}}},
		{"router", []Source{{ID: "fw1", File: "testdata/router.conf"}}},
		{"dual", []Source{{ID: "ns1", File: "testdata/dual.conf"}}},
		{"vyos", []Source{{ID: "vyos", File: "testdata/vyos.conf"}}},
		{"site", []Source{{Node: "web1", ID: "web1", File: "testdata/site/keepalived.conf"},
			{Node: "web2", ID: "web2", File: "testdata/site/keepalived.conf"}}},
		{
			"odd", []Source{
				{Node: "a", ID: "a", File: "testdata/odd-a.conf"}, {Node: "b", ID: "b", File: "testdata/odd-b.conf"},
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, err := Import(tt.sources...)
			if err != nil {
				t.Fatal(err)
			}
			golden(t, tt.name, render(t, r))
		})
	}
}

// render returns the output that a user sees, after verifying that the specification is valid.
func render(t *testing.T, r Result) string {
	t.Helper()
	text, err := r.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := spec.Parse("imported", []byte(text)); err != nil {
		t.Errorf("vipd refuses the specification: %v\n%s", err, text)
	}
	return text + "---\n" + r.Text()
}

func golden(t *testing.T, name, text string) {
	t.Helper()
	file := filepath.Join("testdata", name+".txt")
	if *update {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), text); diff != "" {
		t.Errorf("%s (-want +got):\n%s", file, diff)
	}
}

// The usual tutorial configuration is converted without loss.
func TestTutorialIsImportedWithoutLoss(t *testing.T) {
	r, err := Import(Source{Node: "web1", ID: "web1", File: samples + "tutorial/web1.conf"},
		Source{Node: "web2", ID: "web2", File: samples + "tutorial/web2.conf"})
	if err != nil || strings.Contains(r.Text(), "unsupported") {
		t.Errorf("%v: %v", err, r.Report)
	}
}

// Every unsupported directive comes with a remedy or an explanation.
func TestUnsupportedIsExplained(t *testing.T) {
	for _, file := range []string{
		samples + "big/keepalived.conf", "testdata/odd-a.conf", "testdata/haproxy-a.conf", "testdata/router.conf",
		"testdata/dual.conf", "testdata/vyos.conf", "testdata/site/keepalived.conf",
	} {
		r, err := Import(Source{Node: "lb1", ID: "lb1", File: file})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range r.Report {
			if e.Verdict == Unsupported && e.Text == "" {
				t.Errorf("%v: no explanation", e)
			}
		}
	}
}

// write creates files in a temporary directory, and returns its path.
func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
