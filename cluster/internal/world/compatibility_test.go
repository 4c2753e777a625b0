package world

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"testing/fstest"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/e2e/frozen"
	"vipd/storage"
)

// keptSetup makes hosts take snapshots early, so that their disks have both a snapshot and a log.
var keptSetup = Setup{Hosts: 3, Groups: 2, LogBytes: 1000}

// Every release reads the data directories of all earlier releases with the same major version. There are disks of a
// cluster for each pair of a directory format and a command version.
func TestDisksOfFormerReleases(t *testing.T) {
	marker := frozen.Marker{Value: fmt.Sprintf("%v-%d", frozen.DirectoryFormat(t, storage.Open).Value, state.CommandVersion)}
	write := func() []byte {
		archive, err := zipDisks(disksAfter(t, keptSetup, (*World).formWithHistory))
		clustertest.Check(t, err)
		return archive
	}
	frozen.Samples(t, "disks.zip", marker, write, func(t *testing.T, archive []byte) {
		disks, err := unzipDisks(archive)
		clustertest.Check(t, err)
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

func zipDisks(disks []image) ([]byte, error) {
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	all := fstest.MapFS{}
	for i, disk := range disks {
		for name, file := range disk {
			all[fmt.Sprintf("%d/%s", i, name)] = file
		}
	}
	err := errors.Join(archive.AddFS(all), archive.Close())
	return data.Bytes(), err
}

func unzipDisks(data []byte) ([]image, error) {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, err
	}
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
