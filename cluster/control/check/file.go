package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/script"
)

// fileRunner reads the number in a file, like keepalived's track_file: a missing file and an empty one count as 0. Any other file
// without a number counts as 0 too, but the result says that the check is broken. A file that is empty because it is being rewritten
// keeps its result.
func fileRunner(path string, e *events) runFunc {
	var last outcome
	return func(ctx context.Context) outcome {
		e.watchFile(path)
		readAt := time.Now()
		switch n, err := numberIn(path); {
		case errors.Is(err, errEmpty) && last.OK && e.wasWritingAt(ctx, readAt):
		case errors.Is(err, errEmpty):
			last = outcome{OK: true, Text: "the file is empty, which counts as 0"}
		case errors.Is(err, fs.ErrNotExist):
			last = outcome{OK: true, Text: "the file does not exist, which counts as 0"}
		case err != nil:
			last = outcome{OK: true, IsBroken: true, Text: script.OneLine(err.Error() + ", which counts as 0")}
		default:
			last = outcome{OK: true, Value: n, Text: fmt.Sprintf("the file contains %d", n)}
		}
		return last
	}
}

var errEmpty = errors.New("the file is empty")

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
	if text == "" {
		return 0, errEmpty
	}
	n, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil {
		// Never quote the file: the daemon can read secrets, and check results reach logs and every member.
		return 0, errors.New("its first line is not a number")
	}
	return min(max(n, -maxNumber), maxNumber), nil
}
