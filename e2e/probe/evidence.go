package probe

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The pcap format is described in pcap-savefile(5).
const (
	pcapMagicNanoseconds = 0xa1b23c4d
	pcapVersion          = 2<<16 | 4
	pcapLinkEthernet     = 1
	pcapRecordHeader     = 16
)

// chunkSize is the unit in which a capture grows. Reallocating one large buffer would stall the prober.
const chunkSize = 256 << 10

// capture accumulates a pcap file in memory.
type capture struct{ chunks [][]byte }

func newCapture() *capture {
	header := appendWords(nil, pcapMagicNanoseconds, pcapVersion, 0, 0, ringFrame, pcapLinkEthernet)
	return &capture{chunks: [][]byte{header}}
}

// add copies a frame into the capture. at is in Unix nanoseconds.
func (c *capture) add(frame []byte, at int64) {
	last := len(c.chunks) - 1
	if cap(c.chunks[last])-len(c.chunks[last]) < pcapRecordHeader+len(frame) {
		c.chunks = append(c.chunks, make([]byte, 0, chunkSize))
		last++
	}
	size := uint32(len(frame))
	chunk := appendWords(c.chunks[last], uint32(at/int64(time.Second)), uint32(at%int64(time.Second)), size, size)
	c.chunks[last] = append(chunk, frame...)
}

func appendWords(b []byte, words ...uint32) []byte {
	for _, word := range words {
		b = binary.BigEndian.AppendUint32(b, word)
	}
	return b
}

// saveEvidence writes the capture, the timeline and the logs to o.EvidenceDir.
func saveEvidence(o Options, capture [][]byte, report *Report) error {
	var timeline bytes.Buffer
	for _, addr := range o.Addrs {
		fmt.Fprintf(&timeline, "%s, in seconds since %s\n", addr, report.Start.Format(time.RFC3339Nano))
		if err := report.Timeline(&timeline, addr); err != nil {
			return err
		}
	}
	err := errors.Join(
		writeFile(filepath.Join(o.EvidenceDir, "probe.pcap"), slices.Concat(capture...)),
		writeFile(filepath.Join(o.EvidenceDir, "timeline.txt"), timeline.Bytes()),
		copyLogs(o.LogDir, o.EvidenceDir),
	)
	if err != nil {
		return fmt.Errorf("save the evidence of a split brain: %w", err)
	}
	return nil
}

// copyLogs copies the *.log files below one directory to the same paths below another. If from is empty, it does nothing.
func copyLogs(from, to string) error {
	if from == "" {
		return nil
	}
	source := os.DirFS(from)
	return fs.WalkDir(source, ".", func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The daemons are still running, and may delete their files.
		}
		if err != nil || !entry.Type().IsRegular() || filepath.Ext(path) != ".log" {
			return err
		}
		text, err := fs.ReadFile(source, path)
		if err != nil {
			return err
		}
		return writeFile(filepath.Join(to, path), text)
	})
}

func writeFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
