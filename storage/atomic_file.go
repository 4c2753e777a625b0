package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// temporary returns the name of a file while it is being written. The name is fixed, so that crashes do not accumulate
// leftovers.
func temporary(path string) string { return path + ".new" }

// replaceFile atomically replaces the file at path, with mode 0600. After an error the file has either the old or the
// new content.
func replaceFile(disk *timedDisk, path string, data []byte) error {
	err := disk.writeFile(temporary(path), data)
	if err == nil {
		err = os.Rename(temporary(path), path)
	}
	if err != nil {
		_ = os.Remove(temporary(path)) // best effort: the next write overwrites it
		return fmt.Errorf("write %s: %w", path, err)
	}
	return syncDir(disk, filepath.Dir(path))
}

// syncDir makes new, changed and removed names in a directory durable.
func syncDir(disk *timedDisk, path string) error {
	d, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("open directory to sync it: %w", err)
	}
	if err := errors.Join(disk.sync(d), d.Close()); err != nil {
		return fmt.Errorf("sync directory %s: %w", path, err)
	}
	return nil
}

// exists reports whether a path exists. A path that cannot be examined counts as existing.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, os.ErrNotExist)
}

// seal prepends a checksum line to text. The result is still human-readable.
func seal(text []byte) []byte {
	return append(sealLine(text), text...)
}

func sealLine(text []byte) []byte {
	return fmt.Appendf(nil, "crc32c %08x\n", crc32.Checksum(text, castagnoli))
}

// unseal verifies and strips the checksum line.
func unseal(data []byte) ([]byte, error) {
	_, text, _ := bytes.Cut(data, []byte("\n"))
	if !bytes.Equal(data, seal(text)) {
		return nil, errors.New("its checksum does not match")
	}
	return text, nil
}

// readSealed returns the text of a sealed file. Its errors include fs.ErrNotExist and ErrDamaged.
func readSealed(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := unseal(data)
	if err != nil {
		return nil, damaged(path, err)
	}
	return text, nil
}

// save atomically and durably replaces a file with the sealed JSON encoding of record.
func (d *Dir) save(name string, record any) error {
	text, err := json.MarshalIndent(record, "", "  ")
	if err == nil {
		err = replaceFile(d.disk, d.file(name), seal(append(text, '\n')))
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", name, err)
	}
	return nil
}

// load returns the last saved record, and whether there is one. It fails with ErrDamaged if the file is corrupt.
func load[T any](d *Dir, name string) (record T, found bool, err error) {
	text, err := readSealed(d.file(name))
	if errors.Is(err, os.ErrNotExist) {
		return record, false, nil
	}
	if err != nil {
		return record, false, fmt.Errorf("read %s: %w", name, err)
	}
	if err := json.Unmarshal(text, &record); err != nil {
		return *new(T), false, damaged(d.file(name), err)
	}
	return record, true, nil
}
