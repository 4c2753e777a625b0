package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each file is truncated at many offsets, and removed. No data may be lost silently.
func TestTruncatedFiles(t *testing.T) {
	t.Parallel()
	good := voterDir(t)
	want, err := readDir(copyDir(t, good))
	check(t, err)
	for _, file := range files(t, good) {
		data, err := os.ReadFile(filepath.Join(good, file))
		check(t, err)
		cuts := []int{0, 1, len(data) / 2, len(data) - 1}
		for n := 512; n < len(data); n += max(512, len(data)/40) {
			cuts = append(cuts, n)
		}
		for _, n := range cuts {
			path := copyDir(t, good)
			overwrite(t, filepath.Join(path, file), data[:n])
			checkDamagedStart(t, fmt.Sprintf("%s truncated at %d of %d", file, n, len(data)), path, file, want)
		}
		if file == "identity" {
			continue // Without an identity, a node belongs to no cluster and does not vote.
		}
		path := copyDir(t, good)
		check(t, os.Remove(filepath.Join(path, file)))
		checkDamagedStart(t, file+" removed", path, file, want)
	}
}

// flips is roughly how many bits are flipped in each file. Raise it for a more thorough run.
const flips = 30

// Single bits of each file are flipped. No data may be lost silently.
func TestBitFlips(t *testing.T) {
	t.Parallel()
	good := voterDir(t)
	want, err := readDir(copyDir(t, good))
	check(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	path := copyDir(t, good)
	for _, file := range files(t, good) {
		positions, refused := flip(t, random, good, path, file, want)
		t.Logf("%s: %d bytes, refused %d times", file, len(positions), len(refused))
		if file == "voter" { // Each page has a second copy.
			diff(t, "flips that prevent a start", 0, len(refused))
		} else if len(refused) == 0 && !strings.Contains(file, "snapshots") {
			t.Errorf("damage to %s was never detected", file)
		}
	}
}

// flip flips random bits of a file in a copy of a directory, one at a time, and checks each start. It returns the
// offsets that it chose from, and those at which a flip prevented the start.
func flip(t *testing.T, random *rand.Rand, good, copied, file string, want persisted) (positions, refused []int) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(good, file))
	check(t, err)
	positions = usedOffsets(data)
	for _, at := range positions {
		if random.IntN(len(positions)) >= flips {
			continue
		}
		bad := slices.Clone(data)
		bad[at] ^= 1 << random.IntN(8)
		overwrite(t, filepath.Join(copied, file), bad)
		if checkDamagedStart(t, fmt.Sprintf("%s, byte %d", file, at), copied, file, want) {
			refused = append(refused, at)
		}
		restore(t, good, copied)
	}
	return positions, refused
}

// usedOffsets returns the offsets of the bytes that are not in long runs of zeros.
func usedOffsets(data []byte) (positions []int) {
	for i := range data {
		if !allZeros(data[max(0, i-16):min(len(data), i+16)]) {
			positions = append(positions, i)
		}
	}
	return positions
}

func allZeros(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// restore undoes whatever a start has written to path, by copying the good directory again.
func restore(t *testing.T, good, path string) {
	t.Helper()
	check(t, os.RemoveAll(path))
	check(t, os.MkdirAll(path, 0o700))
	check(t, os.CopyFS(path, os.DirFS(good)))
}

// The previous snapshot and the log replace a damaged snapshot. If the log does not reach back that far, the start
// fails.
func TestDamagedSnapshot(t *testing.T) {
	path := voterDir(t)
	names, err := filepath.Glob(filepath.Join(path, "raft", "snapshots", "*90-*"))
	check(t, err)
	diff(t, "snapshots", 1, len(names))
	check(t, os.Truncate(names[0], 3))
	got, err := readDir(path)
	check(t, err)
	if !strings.Contains(got.Snapshot, `{"state":50}`) {
		t.Errorf("started from snapshot %s, want the older one", got.Snapshot)
	}
	if _, err := os.Stat(names[0]); err == nil {
		t.Error("the damaged snapshot was not removed, so it could be sent to peers")
	}

	path = voterDir(t)
	d := open(t, path)
	r := openStores(t, d)
	check(t, r.Logs.DeleteRange(21, 80))
	check(t, errors.Join(r.Close(), d.Close()))
	names, err = filepath.Glob(filepath.Join(path, "raft", "snapshots", "*90-*"))
	check(t, err)
	overwrite(t, names[0], nil)
	if _, err := readDir(path); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), names[0]) {
		t.Errorf("with a required snapshot damaged: got %v, want ErrDamaged with the file name", err)
	}
}
