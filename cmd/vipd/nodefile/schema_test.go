package nodefile

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/spec"
)

func TestChanges(t *testing.T) {
	before, err := Parse("f", []byte("node: a\nscript_dirs: [/a]\n"))
	if err != nil {
		t.Fatal(err)
	}
	after, err := Parse("f",
		[]byte("node: a\nlisten: 10.9.0.1\ngossip_port: 1\nrealtime: false\nscript_dirs: [/a, /b]\nlog: {level: debug}\n"+
			"bonds:\n- name: bond0\n  members: [eth0]\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := []spec.KeyChange{
		{Key: "listen", Before: "", After: "10.9.0.1"}, {Key: "gossip_port", Before: "7956", After: "1"},
		{Key: "realtime", Before: "true", After: "false"},
		{Key: "script_dirs", Before: "[/a]", After: "[/a, /b]"}, {Key: "log.level", Before: "info", After: "debug"},
		{Key: "bonds", Before: "", After: "bond0"},
	}
	if diff := cmp.Diff(want, Changes(before, after)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
