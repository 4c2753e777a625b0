package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"vipd/cluster/script"
)

// fileRunner reads the number in a file, like keepalived's track_file: a missing file and an empty one count as 0. Any other file
// without a number counts as 0 too, but the result says that the check is broken.
func fileRunner(path string, e *events) runFunc {
	return func(context.Context) outcome {
		e.watchFile(path)
		n, err := numberIn(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return outcome{OK: true, Text: "the file does not exist, which counts as 0"}
		case err != nil:
			return outcome{OK: true, IsBroken: true, Text: script.OneLine(err.Error() + ", which counts as 0")}
		}
		return outcome{OK: true, Value: n, Text: fmt.Sprintf("the file contains %d", n)}
	}
}

// maxNumber clamps the number in a file, so that multiplying it by a weight cannot overflow. It is far beyond the range
// of priorities.
const maxNumber = 1_000_000

func numberIn(path string) (int, error) {
	// Without O_NONBLOCK, opening a FIFO would block until another process writes to it.
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return 0, errors.Join(err, errors.New("it is not a regular file"))
	}
	data, err := io.ReadAll(io.LimitReader(f, 64))
	if err != nil {
		return 0, err
	}
	text, _, _ := strings.Cut(strings.TrimSpace(string(data)), "\n")
	n, err := strconv.Atoi(cmp.Or(strings.TrimSpace(text), "0")) // A file is empty for a moment while it is rewritten.
	if err != nil {
		// Never quote the file: the daemon can read secrets, and check results reach logs and every member.
		return 0, errors.New("its first line is not a number")
	}
	return min(max(n, -maxNumber), maxNumber), nil
}
