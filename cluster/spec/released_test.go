package spec

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"vipd/cluster/core/state"
	"vipd/e2e/frozen"
)

// A valid specification stays valid and keeps its meaning, including that of the keys which it omits.
func TestSpecificationsOfFormerReleases(t *testing.T) {
	const source = "testdata/every_key.yaml"
	everyKey, err := os.ReadFile(source)
	frozen.Must(t, err)
	var keys, values []string
	Schema().Keys("", func(path string, s *JSONSchema) {
		keys = append(keys, path)
		for _, value := range s.Enum {
			values = append(values, fmt.Sprintf("%s: %v", path, value))
		}
	})
	if missing := frozen.Missing(keys, frozen.Keys(t, everyKey)); len(missing) > 0 {
		t.Errorf("add these keys to %s: %q", source, missing)
	}
	frozen.Names(t, "keys.txt", append(keys, values...))

	type sample struct {
		Written string          `json:"written"` // by a user
		Printed string          `json:"printed"` // by `vipctl get`
		Meaning json.RawMessage `json:"meaning"`
	}
	write := func() []byte {
		parsed, err := Parse(source, everyKey)
		frozen.Must(t, err)
		printed, err := Marshal(parsed)
		frozen.Must(t, err)
		return frozen.JSON(t, sample{string(everyKey), string(printed), frozen.JSON(t, parsed)})
	}
	marker := frozen.Marker{Name: "state.CommandVersion", Value: state.CommandVersion} // A new key needs a new version.
	frozen.Samples(t, "specification.json", marker, write, func(t *testing.T, text []byte) {
		saved := frozen.Parse[sample](t, text)
		for name, file := range map[string]string{"written": saved.Written, "printed": saved.Printed} {
			parsed, err := Parse(name, []byte(file))
			frozen.Must(t, err)
			if !strings.Contains(saved.Written, "on_shared_failure") {
				restoreEarlierDefaults(&parsed)
			}
			if !slices.ContainsFunc(parsed.Groups, func(g state.Group) bool { return g.Attach != nil && g.Attach.Timeout != 0 }) {
				preemptWithAttach(&parsed)
			}
			frozen.Equal(t, "the meaning of the "+name+" file", saved.Meaning, parsed)
		}
	})
}

// restoreEarlierDefaults undoes the two defaults that changed with command version 3. The changelog has their upgrade steps.
func restoreEarlierDefaults(s *Spec) {
	for _, c := range s.Checks {
		if c.HTTP != nil && c.HTTP.Status == 0 {
			c.HTTP.Status = 200
		}
	}
	for i, g := range s.Groups {
		if g.FallsBack() {
			s.Groups[i].OnSharedFailure = ""
		}
	}
}

// preemptWithAttach undoes the default that changed with command version 6. The changelog has its upgrade step.
func preemptWithAttach(s *Spec) {
	for i, g := range s.Groups {
		s.Groups[i].Preempt = g.Preempt || g.Attach != nil
	}
}

func TestBackupFieldsOfFormerReleases(t *testing.T) {
	frozen.Same(t, "backup-fields.txt", frozen.Marker{Name: "BackupFormat", Value: BackupFormat}, frozen.Fields("backup", Backup{}))
}
