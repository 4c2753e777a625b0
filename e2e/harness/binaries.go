package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// binVariable is the environment variable that names a directory with prebuilt vipd and vipctl binaries.
const binVariable = "VIPD_BIN"

// binaries caches the build, which happens once per process.
var binaries struct {
	once sync.Once
	dir  string
	err  error
}

// Binaries returns a directory that contains vipd and vipctl. It uses $VIPD_BIN if that is set, and otherwise builds
// them in a temporary directory, which [RemoveBinaries] deletes.
func Binaries(ctx context.Context) (string, error) {
	if dir := os.Getenv(binVariable); dir != "" {
		if _, err := os.Stat(filepath.Join(dir, "vipd")); err != nil {
			return "", fmt.Errorf("find vipd in $%s: %w", binVariable, err)
		}
		return filepath.Abs(dir)
	}
	binaries.once.Do(func() { binaries.dir, binaries.err = buildCurrent(ctx) })
	return binaries.dir, binaries.err
}

// FormerBinaries returns a directory with the programs of a commit in this repository's history, and with the
// reference.yaml of their specification. Only the first call in a checkout builds them.
func FormerBinaries(ctx context.Context, commit string) (string, error) {
	module, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find this module: %w", err)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(filepath.Dir(strings.TrimSpace(string(module))), ".ci", "build-former"), commit)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	dir, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("build vipd %s: %w\n%s", commit, err, &stderr)
	}
	return strings.TrimSpace(string(dir)), nil
}

// RemoveBinaries deletes the programs that [Binaries] and [NextBinaries] built. They cannot be started afterwards.
func RemoveBinaries() error {
	var errs []error
	for _, dir := range []string{binaries.dir, next.dir} {
		if dir != "" {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(errs...)
}

func buildCurrent(ctx context.Context) (string, error) {
	dir, err := os.MkdirTemp("", "vipd-bin-")
	if err != nil {
		return "", err
	}
	if err := build(ctx, dir); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}

// build compiles vipd and vipctl into dir.
func build(ctx context.Context, dir string, flags ...string) error {
	args := append([]string{"build", "-buildvcs=false", "-o", dir + "/"}, flags...)
	cmd := exec.CommandContext(ctx, "go", append(args, "vipd/cmd/vipd", "vipd/cmd/vipctl")...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build vipd: %w\n%s", err, out)
	}
	return nil
}
