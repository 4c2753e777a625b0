package world

import (
	"archive/zip"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

var keepRelease = flag.String("keep", "", "save the disks that this build writes in testdata, under the given version")

// keptSetup makes hosts take snapshots early, so that their disks have both a snapshot and a log.
var keptSetup = Setup{Hosts: 3, Groups: 2, LogBytes: 1000}

// Every release reads the data directories of all earlier releases with the same major version. testdata has the disks
// of a cluster from each. If this test fails for a version that is not released yet, run `make keep VERSION=...`.
func TestDisksOfFormerReleases(t *testing.T) {
	if *keepRelease != "" {
		if err := keep(disksAfter(t, keptSetup, (*World).formWithHistory)); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/*.zip")
	if err != nil || len(files) == 0 {
		t.Fatalf("no disks: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".zip"), func(t *testing.T) {
			disks, err := kept(file)
			if err != nil {
				t.Fatal(err)
			}
			formedMu.Lock()
			images[keptSetup] = disks
			formedMu.Unlock()
			Play(t, keptSetup, func(w *World) {
				w.Rejoined()
				spec := mustCall(w.Leader(), api.SpecRequest{})
				if len(spec.Groups) != 2 || len(spec.Checks) != 1 || spec.Checks[0].Interval != 3*time.Second {
					w.Fail("the specification has changed: %+v", spec)
				}
				holder := w.Holder("g1")
				holder.Kill()
				w.awaitTakeover("g1", holder, settleTimeout)
			})
		})
	}
}

// formWithHistory forms a cluster, and runs commands that leave checks and events in its state.
func (w *World) formWithHistory() {
	w.form()
	first := w.hosts[0]
	groups := groupsOf(w.setup)
	groups[0].Checks = []state.CheckUse{{Name: "network", Weight: -10}}
	mustCall(first, api.ApplyRequest{Groups: groups, Checks: []state.Check{{
		Name: "network", Interface: "eth0", Interval: 3 * time.Second, Timeout: time.Second, Rise: 1, Fall: 2, Weight: -10,
	}}})
	mustCall(first, api.DrainRequest{Node: "b", On: true})
	mustCall(first, api.DrainRequest{Node: "b"})
	w.Settle()
}

// keep writes disks to an archive in testdata.
func keep(disks []image) error {
	f, err := os.Create("testdata/" + *keepRelease + ".zip")
	if err != nil {
		return err
	}
	archive := zip.NewWriter(f)
	all := fstest.MapFS{}
	for i, disk := range disks {
		for name, file := range disk {
			all[fmt.Sprintf("%d/%s", i, name)] = file
		}
	}
	return errors.Join(archive.AddFS(all), archive.Close(), f.Close())
}

// kept reads the disks from an archive that keep has written.
func kept(file string) ([]image, error) {
	archive, err := zip.OpenReader(file)
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	disks := make([]image, keptSetup.Hosts)
	for i := range disks {
		disks[i] = image{}
		disk, err := fs.Sub(archive, fmt.Sprint(i))
		if err != nil {
			return nil, err
		}
		if err := fs.WalkDir(disk, ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := fs.ReadFile(disk, name)
			disks[i][name] = &fstest.MapFile{Data: data, Mode: 0o600}
			return err
		}); err != nil {
			return nil, err
		}
	}
	return disks, nil
}
