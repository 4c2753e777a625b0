package state

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write testdata/fields.txt")

// An unknown field in a command stops the node that reads it. testdata/fields.txt therefore records the version of each
// field, so that a field cannot be added to a released version by accident.
func TestEachFieldHasItsVersion(t *testing.T) {
	var got bytes.Buffer
	walkFields(reflect.TypeFor[Command](), nil, "", func(path []int, name string) {
		var c Command
		setField(reflect.ValueOf(&c).Elem(), path)
		fmt.Fprintf(&got, "%d %s\n", c.MinVersion(), name)
	})
	const file = "testdata/fields.txt"
	if *update {
		if err := os.WriteFile(file, got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Split(string(want), "\n")
	for line := range strings.SplitSeq(got.String(), "\n") {
		if !slices.Contains(known, line) {
			t.Errorf("%s: not in %s. A field added after a release needs a new version in version.go (MinVersion, "+
				"CommandVersion), or nodes of that release will stop; then run this test with -update", line, file)
		}
	}
	for _, line := range known {
		if !slices.Contains(strings.Split(got.String(), "\n"), line) {
			t.Errorf("%s: was removed, but nodes of earlier releases still write it", line)
		}
	}
}

// walkFields calls each for every field of a command, at any depth.
func walkFields(t reflect.Type, path []int, name string, each func(path []int, name string)) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || !strings.HasSuffix(t.PkgPath(), "cluster/core/state") {
		return
	}
	for i := range t.NumField() {
		f := t.Field(i)
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		at := append(slices.Clone(path), i)
		called := strings.TrimPrefix(name+"."+tag, ".")
		if f.Anonymous {
			walkFields(f.Type, at, name, each)
			continue
		}
		if tag == "-" || !f.IsExported() {
			continue
		}
		each(at, called)
		walkFields(f.Type, at, called, each)
	}
}

// setField sets the field at path to a non-zero value, allocating the structs that contain it.
func setField(v reflect.Value, path []int) {
	switch {
	case v.Type() == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(netip.IPv4Unspecified()))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		if check, isHTTP := v.Interface().(*HTTPCheck); isHTTP {
			check.Status = 200 // Version 1 requires a status.
		}
		if len(path) > 0 {
			setField(v.Elem(), path)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		if len(path) > 0 {
			setField(v.Index(0), path)
		}
	case len(path) > 0:
		setField(v.Field(path[0]), path[1:])
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem())
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	}
}

// The version in use never decreases, and a snapshot records the version that is needed to read it.
func TestVersionInUseRises(t *testing.T) {
	const next = CommandVersion + 1
	s := oneNode(t)
	if s.Version != 1 {
		t.Errorf("a new cluster uses version %d", s.Version)
	}
	s = mustApply(t, s, Command{SetVersion: &SetVersion{Version: next}})
	s = mustApply(t, s, Command{SetVersion: &SetVersion{Version: CommandVersion}})
	if s.Version != next {
		t.Errorf("Version = %d, want the higher one", s.Version)
	}
	var snapshot bytes.Buffer
	if err := s.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	var old *TooOldError
	if _, err := Decode(&snapshot); !errors.As(err, &old) || old.Needs != next {
		t.Errorf("decoding a snapshot of version %d: got %v, want TooOldError", next, err)
	}
}

// An outdated build reports the version that it needs, even if the input also has unknown fields.
func TestTooOldForTheCluster(t *testing.T) {
	for name, read := range map[string]func() error{
		"command": func() error {
			_, err := DecodeCommand([]byte(`{"v":1000,"a_new_kind":{}}`))
			return err
		},
		"set_version": func() error {
			_, err := DecodeCommand([]byte(`{"v":1,"at":"2026-01-01T00:00:00Z","set_version":{"version":1000}}`))
			return err
		},
		"snapshot": func() error {
			_, err := Decode(strings.NewReader(`{"version":1000}`))
			return err
		},
	} {
		var old *TooOldError
		if err := read(); !errors.As(err, &old) || old.Needs != 1000 || !strings.Contains(err.Error(), "1000") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Decode(strings.NewReader(`{"index":7}`)); err == nil {
		t.Error("a snapshot without a version was accepted")
	}
}
