package main

import (
	"testing"

	"vipd/cluster/machine"
	"vipd/cmd/vipd/nodefile"
)

// Promises are not remembered where they could come back with an old backup of the data.
func TestMemoryIsNotBesideTheData(t *testing.T) {
	for _, c := range []struct {
		data, socket string
		want         bool
	}{
		{"/var/lib/vipd", "/run/vipd/vipd.sock", true},
		{"/srv/vipd", "/srv/vipd.sock", true},
		{"/srv/vipd", "/srv/vipd/vipd.sock", false},
		{"/srv/vipd", "/srv/vipd/run/vipd.sock", false},
	} {
		if got := runtimeStoreOf(nodefile.File{DataDir: c.data, Socket: c.socket}) != machine.DiscardStore(); got != c.want {
			t.Errorf("data in %s and the socket %s: remembers %v", c.data, c.socket, got)
		}
	}
}
