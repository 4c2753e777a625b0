package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"vipd/cluster/core/state"
)

// The version and the command version that a daemon built by [NextBinaries] reports.
const (
	NextVersion  = "next"
	NextCommands = state.CommandVersion + 1
)

var next struct {
	once sync.Once
	dir  string
	err  error
}

// NextBinaries returns a directory with a simulated future release: the current code with a higher command version.
// That release claims that anti-affinity is new, so the current daemon must refuse commands that use it.
func NextBinaries(ctx context.Context) (string, error) {
	next.once.Do(func() { next.dir, next.err = buildNext(ctx) })
	return next.dir, next.err
}

// nextSource returns the file at path, which defines state.CommandVersion, as it is in the simulated future release.
func nextSource(path string) (string, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the source to patch for the next release: %w", err)
	}
	text := string(source)
	for _, change := range [][2]string{
		{
			fmt.Sprintf("const CommandVersion = %d\n", state.CommandVersion),
			fmt.Sprintf("const CommandVersion = %d\n", NextCommands),
		},
		{"func (c Command) MinVersion() int {", fmt.Sprintf(`func (c Command) MinVersion() int {
	if c.SetGroups != nil {
		for _, g := range c.SetGroups.Groups {
			if g.Apart.Set != "" {
				return %d
			}
		}
	}
	return c.minVersionBefore()
}

func (c Command) minVersionBefore() int {`, NextCommands)},
	} {
		if !strings.Contains(text, change[0]) {
			return "", fmt.Errorf("patch %s for the next release: %q not found", path, change[0])
		}
		text = strings.Replace(text, change[0], change[1], 1)
	}
	return text, nil
}

func buildNext(ctx context.Context) (string, error) {
	module, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find this module: %w", err)
	}
	dir, err := os.MkdirTemp("", "vipd-next-")
	if err != nil {
		return "", err
	}
	overlay, err := NextOverlay(filepath.Dir(strings.TrimSpace(string(module))), dir)
	if err == nil {
		err = build(ctx, dir, "-overlay", overlay, "-ldflags", "-X main.version="+NextVersion)
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}

// NextOverlay writes the patched source of the simulated future release to dir. sources is the root of the module. It
// returns the path of the file to pass to `go build -overlay`.
func NextOverlay(sources, dir string) (string, error) {
	path := filepath.Join(sources, "cluster", "core", "state", "version.go")
	source, err := nextSource(path)
	if err != nil {
		return "", err
	}
	changed := filepath.Join(dir, "version.go")
	overlay := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{path: changed}})
	return overlay, errors.Join(err, os.WriteFile(changed, []byte(source), 0o600), os.WriteFile(overlay, text, 0o600))
}
