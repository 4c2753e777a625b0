package world

import (
	"archive/zip"
	"context"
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
	"vipd/cluster/state"
)

var keepRelease = flag.String("keep", "", "a version: keep the disks that it leaves, in testdata")

// keptSetup has hosts that replace their log by a snapshot soon, so that their disks have both.
var keptSetup = Setup{Hosts: 3, Groups: 2, LogBytes: 1000}

// What a release wrote is read by all later ones with the same first number. testdata has the disks of a cluster from each. If this fails,
// and that version is not released yet, run `make keep VERSION=...`.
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
				specification, err := api.Call(context.Background(), w.Leader().Node(), api.SpecRequest{})
				if err != nil || len(specification.Groups) != 2 || len(specification.Checks) != 1 || specification.Checks[0].Interval != 3*time.Second {
					w.Fail("the specification is not what it was: %+v, %v", specification, err)
				}
				holder := w.Holder("g1")
				holder.Kill()
				w.Within(settleTimeout, "another host takes over", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
			})
		})
	}
}

// formWithHistory forms a cluster, and has it do what is written down.
func (w *World) formWithHistory() {
	w.form()
	ctx, node := context.Background(), w.hosts[0].Node()
	groups := groupsOf(w.setup)
	groups[0].Checks = []state.CheckUse{{Name: "network", Weight: -10}}
	_, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups, Checks: []state.Check{{
		Name: "network", Interface: "eth0", Interval: 3 * time.Second, Timeout: time.Second, Rise: 1, Fall: 2, Weight: -10,
	}}})
	for _, drained := range []bool{true, false} {
		err = errors.Join(err, api.Do(ctx, node, api.DrainRequest{Node: "b", On: drained}))
	}
	if err != nil {
		w.Fail("%v", err)
	}
	w.Settle()
}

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
