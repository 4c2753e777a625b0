package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestShortRun(t *testing.T) { play(t, 12*time.Second, 1) }

func TestLongRun(t *testing.T) { play(t, 5*time.Minute, uint64(time.Now().Unix())) }

func play(t *testing.T, length time.Duration, seed uint64) {
	lab.Require(t)
	// The directory is created only after a split brain, and must outlive the test.
	evidenceDir := filepath.Join(os.TempDir(), fmt.Sprintf("vipd-chaos-%d", seed))
	if err := run(t.Context(), length, seed, evidenceDir, t.Output()); err != nil {
		t.Errorf("seed %d: %v", seed, err)
	}
}
