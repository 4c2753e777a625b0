package frozen

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestKeepingOnlyAdds(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(keepVariable, "1")
	var read []string
	keep := func(marker int, sample string, names ...string) {
		write := func() []byte { return []byte(sample) }
		Samples(t, "sample.txt", Marker{Value: marker}, write, func(_ *testing.T, sample []byte) { read = append(read, string(sample)) })
		Names(t, "names.txt", names)
	}
	keep(1, "first", "a")
	keep(1, "rewritten", "a")
	keep(2, "second", "a", "b")

	if diff := cmp.Diff([]string{"first", "first", "first", "second"}, read); diff != "" {
		t.Errorf("the samples that were read (-want +got):\n%s", diff)
	}
	files, err := os.ReadDir(directory)
	Must(t, err)
	got := map[string]string{}
	for _, file := range files {
		got[file.Name()] = string(content(t, filepath.Join(directory, file.Name())))
	}
	want := map[string]string{"sample-1.txt": "first", "sample-2.txt": "second", "names-1.txt": "a\n", "names-2.txt": "b\n"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the fixtures (-want +got):\n%s", diff)
	}
}
