package nodefile

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"vipd/cluster/spec"
	"vipd/e2e/frozen"
)

// A valid node file stays valid and keeps its meaning, including that of the keys which it omits.
func TestNodeFilesOfFormerReleases(t *testing.T) {
	const source = "testdata/every_key.yaml"
	text, err := os.ReadFile(source)
	frozen.Must(t, err)
	files := strings.Split(string(text), "---\n")
	var keys, values, used []string
	Schema().Keys("", func(path string, s *spec.JSONSchema) {
		keys = append(keys, path)
		for _, value := range s.Enum {
			values = append(values, fmt.Sprintf("%s: %v", path, value))
		}
	})
	for _, file := range files {
		used = append(used, frozen.Keys(t, []byte(file))...)
	}
	if missing := frozen.Missing(keys, used); len(missing) > 0 {
		t.Errorf("add these keys to %s: %q", source, missing)
	}
	frozen.Names(t, "keys.txt", append(keys, values...))

	type sample struct {
		File    string   `json:"file"`
		Meaning []string `json:"meaning"`
	}
	meaningOf := func(t *testing.T, file string) []string {
		parsed, err := Parse("vipd.yaml", []byte(file))
		frozen.Must(t, err)
		return settings("", reflect.ValueOf(parsed))
	}
	write := func() []byte {
		var samples []sample
		for _, file := range files {
			samples = append(samples, sample{file, meaningOf(t, file)})
		}
		return frozen.JSON(t, samples)
	}
	// The node file has no marker. Keys are only ever added, so their number tells when another sample is due.
	frozen.Samples(t, "files.json", frozen.Marker{Value: len(keys)}, write, func(t *testing.T, text []byte) {
		for _, saved := range frozen.Parse[[]sample](t, text) {
			if lost := frozen.Missing(saved.Meaning, meaningOf(t, saved.File)); len(lost) > 0 {
				t.Errorf("this file must keep its meaning, but no longer means %q:\n%s", lost, saved.File)
			}
		}
	})
}

// settings returns a line with the key and the value of each setting.
func settings(path string, v reflect.Value) (lines []string) {
	_, isText := v.Interface().(fmt.Stringer)
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return settings(path, v.Elem())
	case rules[path].TakesOne && v.Kind() == reflect.Slice && v.Len() <= 1: // Such a list means what its one value does.
		one := reflect.Zero(v.Type().Elem())
		if v.Len() == 1 {
			one = v.Index(0)
		}
		return settings(path, one)
	case v.Kind() == reflect.Struct && !isText:
		for field, value := range v.Fields() {
			if key, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); key != "" {
				lines = append(lines, settings(spec.JoinKeys(path, key), value)...)
			}
		}
		return lines
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			lines = append(lines, settings(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
		}
		return lines
	case v.Kind() == reflect.Pointer || (isText && v.IsZero()):
		return []string{path + " is not set"}
	}
	return []string{fmt.Sprintf("%s: %v", path, v)}
}
