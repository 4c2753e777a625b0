package world

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math"
	"os"
	"strings"
	"sync"
	"time"
)

// journal collects the simulator's events and the nodes' logs. Each line starts with the virtual time in milliseconds.
type journal struct {
	world *World
	level slog.Level
	mu    sync.Mutex
	lines []string
	// checksum identifies the run. It covers all lines so far, with root, which differs between runs, left out.
	checksum uint32
	root     string
}

func newJournal(w *World, root string) *journal {
	j := &journal{world: w, root: root, level: slog.LevelInfo}
	if os.Getenv("WORLD_LOG") == "debug" {
		j.level = slog.LevelDebug
	}
	return j
}

func (j *journal) add(text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	millis := float64(time.Since(j.world.began).Microseconds()) / 1000
	line := fmt.Sprintf("%11.3f %s", millis, strings.ReplaceAll(text, j.root, ""))
	j.lines = append(j.lines, line)
	j.checksum = crc32.Update(j.checksum, crc32.IEEETable, []byte(line))
}

// last returns the most recent n lines.
func (j *journal) last(n int) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.lines[max(0, len(j.lines)-n):], "\n")
}

func (j *journal) String() string { return j.last(math.MaxInt) }

// of returns the logger of a process.
func (j *journal) of(p *process) *slog.Logger {
	dropTime := func(groups []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && len(groups) == 0 {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(processLog{j, p}, &slog.HandlerOptions{Level: j.level, ReplaceAttr: dropTime}))
}

// processLog receives the log of a process. It discards messages of a killed process.
type processLog struct {
	*journal
	process *process
}

func (l processLog) Write(line []byte) (int, error) {
	w := l.process.host.world
	w.mu.Lock()
	dead := l.process.dead
	w.mu.Unlock()
	if !dead {
		l.add("  " + l.process.host.Name + " " + string(bytes.TrimSpace(line)))
	}
	return len(line), nil
}
