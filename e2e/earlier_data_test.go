package e2e

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/condition"
	"vipd/cluster/spec"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// The daemons start on the data directories that each release has written, and follow the steps in the changelog. The fixtures'
// logs end at different entries. The group web has every key, and no member that may hold it.
func TestUpgradeFromEarlierReleases(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	fixtures, err := filepath.Glob("../cluster/migrate/testdata/released/*.zip")
	if err != nil || len(fixtures) == 0 {
		t.Fatalf("found no fixtures: %v", err)
	}
	for _, fixture := range fixtures {
		release := strings.TrimSuffix(filepath.Base(fixture), ".zip")
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			archive, err := zip.OpenReader(fixture)
			if err != nil {
				t.Fatal(err)
			}
			defer archive.Close()
			upgradeFrom(t, release, archive)
		})
	}
}

func upgradeFrom(t *testing.T, release string, fixture fs.FS) {
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Standalone: true, Prepare: func(h *lab.Host) (string, error) {
		files, err := fs.Sub(fixture, h.Name)
		err = errors.Join(err, os.CopyFS(filepath.Join(h.Dir, "data"), files))
		if h.Name == "node3" {
			return "witness: true\n", err
		}
		return "", err
	}}))
	holder, drained, witness := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	site := netip.MustParseAddr("10.9.0.100")
	w := s.watch(site)
	w.awaitServed(holder.Name, site)
	switch release {
	case "8ae3155":
		s.awaitCondition(holder, condition.WitnessHasSecret, witness.Name)
	case "dd323a0d":
		s.awaitCondition(witness, condition.WitnessKeysInvalid, witness.Name)
		s.pipe(witness, s.vipctl(holder, "token"), "join", "-")
	}
	s.awaitHealthy()

	printed, err := fs.ReadFile(fixture, "specification.yaml")
	s.Must(err)
	want, err := spec.Parse(release, printed)
	s.Must(err)
	for _, c := range want.Checks {
		if c.HTTP != nil && c.HTTP.Status == 0 {
			c.HTTP.Status = http.StatusOK // the default of those releases
		}
	}
	hasSpecification := func(n *harness.Node) {
		got, err := spec.Parse(n.Name, []byte(s.vipctl(n, "get", "--consistent="+fmt.Sprint(n != witness))))
		s.Must(err)
		if diff := cmp.Diff(want, got, samePrefix); diff != "" {
			t.Errorf("the specification on %s (-%s +now):\n%s", n, release, diff)
		}
	}
	for _, n := range s.Nodes {
		hasSpecification(n)
	}

	w.step("a new host verifies the specification")
	newcomer, err := s.AddHost(s.Wait(), "node4", harness.NodeOptions{})
	s.Must(err)
	s.pipe(newcomer, s.vipctl(drained, "token"), "join", "-")
	hasSpecification(newcomer)
	s.vipctl(newcomer, "leave")

	w.step("all nodes crash, and only the standby and the witness return")
	s.vipctl(holder, "undrain", drained.Name)
	for _, n := range s.Nodes {
		s.Must(n.KillAll())
	}
	s.Must(errors.Join(drained.Start(s.Wait()), witness.Start(s.Wait())))
	w.awaitServed(drained.Name, site)
	hasSpecification(drained)
	for _, n := range s.Nodes {
		if log := n.Log(1 << 20); strings.Contains(log, "damaged") || strings.Contains(log, "rolled back") {
			t.Errorf("%s has distrusted its translated data", n)
		}
	}
}
