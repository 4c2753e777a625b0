package main

import (
	"testing"

	"vipd/cluster/platform"
	"vipd/cmd/vipd/nodefile"
)

// A voter's grants are not saved in the data directory, where a restored backup could bring back outdated ones.
func TestRuntimeStoreIsOutsideTheDataDirectory(t *testing.T) {
	for _, c := range []struct {
		data, socket string
		want         bool
	}{
		{"/var/lib/vipd", "/run/vipd/vipd.sock", true},
		{"/srv/vipd", "/srv/vipd.sock", true},
		{"/srv/vipd", "/srv/vipd/vipd.sock", false},
		{"/srv/vipd", "/srv/vipd/run/vipd.sock", false},
	} {
		store := runtimeStoreOf(nodefile.File{DataDir: c.data, Socket: c.socket})
		if got := store != platform.DiscardStore(); got != c.want {
			t.Errorf("data_dir %s, socket %s: saves grants = %v", c.data, c.socket, got)
		}
	}
}
