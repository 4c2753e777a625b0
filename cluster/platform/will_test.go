package platform

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

// A will is executed only after its author has died, and only where that author has left it.
func TestWillFile(t *testing.T) {
	left := []Datagram{{From: netip.MustParseAddr("10.0.0.1"), To: netip.MustParseAddrPort("10.0.0.2:7956"), Payload: []byte("sealed")}}
	die := func(w *WillFile, _ string) error { return w.file.Close() }
	for name, tt := range map[string]struct {
		then func(w *WillFile, path string) error
		want []Datagram
	}{
		"dead":      {die, left},
		"alive":     {func(*WillFile, string) error { return nil }, nil},
		"stopped":   {func(w *WillFile, _ string) error { return w.Close() }, nil},
		"withdrawn": {func(w *WillFile, path string) error { return errors.Join(w.Leave(nil), die(w, path)) }, nil},
		"cut short": {func(w *WillFile, path string) error { return errors.Join(w.file.Truncate(80), die(w, path)) }, nil},
		"copied": {func(_ *WillFile, path string) error {
			text, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path+".copy", text, 0o600), os.Rename(path+".copy", path))
		}, nil},
		"succeeded": {func(w *WillFile, path string) error {
			err := die(w, path)
			next, createErr := CreateWill(path)
			return errors.Join(err, createErr, die(next, path))
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "will")
			w, err := CreateWill(path)
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			if err := errors.Join(w.Leave(left), tt.then(w, path)); err != nil {
				t.Fatal(err)
			}
			var executed []Datagram
			ExecuteWill(path, func(datagrams []Datagram) { executed = datagrams })
			ExecuteWill(path, func([]Datagram) { t.Error("the will is executed twice") })
			if !reflect.DeepEqual(executed, tt.want) {
				t.Errorf("executed %v, want %v", executed, tt.want)
			}
		})
	}
}
