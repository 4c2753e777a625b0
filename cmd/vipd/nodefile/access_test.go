package nodefile

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
)

func TestAccess(t *testing.T) {
	f := Defaults()
	got, err := f.Access()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(api.Access{Mode: 0o660}, got); diff != "" {
		t.Errorf("by default (-want +got):\n%s", diff)
	}
	f.SocketOwner = "root"
	f.SocketGroup = "4711"
	f.SocketMode = "0666"
	f.CommandGroup = "root"
	got, err = f.Access()
	if err != nil {
		t.Fatal(err)
	}
	want := api.Access{
		Mode: 0o666, Owner: new(uint32(0)), Group: new(uint32(4711)),
		CommandGroup: new(uint32(0)), CommandGroupName: "root",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("access (-want +got):\n%s", diff)
	}
}

func TestAccessWithUnknownNames(t *testing.T) {
	for key, set := range map[string]func(*File){
		"socket_owner":  func(f *File) { f.SocketOwner = "no-such-name" },
		"socket_group":  func(f *File) { f.SocketGroup = "no-such-name" },
		"command_group": func(f *File) { f.CommandGroup = "no-such-name" },
	} {
		f := Defaults()
		set(&f)
		_, err := f.Access()
		if err == nil || !strings.HasPrefix(err.Error(), key+" in the node file: ") ||
			!strings.Contains(err.Error(), "no-such-name") {
			t.Errorf("%s: %v", key, err)
		}
	}
}
