package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
)

// Memory keeps a little data while daemons come and go. It need not outlast a boot of the machine.
type RuntimeStore interface {
	// Load returns what Save was given last; nil if there is nothing. Call it before the first Save.
	Load() ([]byte, error)
	// Save replaces what Load returns, completely or not at all. After an error, Load returns nothing, unless the error is
	// ErrFormerStays.
	Save([]byte) error
}

// ErrFormerStays says that what was saved before could neither be replaced nor removed.
var ErrFormerStays = errors.New("the former content stays")

// MemoryFile returns a Memory in two files, path and path.1, which should be on a file system in memory: they are never synced.
// They are written in turn and in place. Creating and renaming files takes a hundred times longer on a disk, and whoever gets an
// address waits for what the voters save.
func FileStore(path string) RuntimeStore { return &memoryFile{paths: [2]string{path, path + ".1"}} }

// NoMemory returns a Memory that keeps nothing. Each process then begins like the first one after a boot.
func DiscardStore() RuntimeStore { return noMemory{} }

type noMemory struct{}

func (noMemory) Load() ([]byte, error) { return nil, nil }
func (noMemory) Save([]byte) error     { return nil }

type memoryFile struct {
	paths   [2]string
	written uint64 // number of the newest content; it is in paths[written%2]
}

// Each file begins with a header: the content's checksum, then its number and its length, which the checksum covers as well.
// Bytes after the content are left from a longer one.
const (
	memorySum    = 4
	memoryHeader = memorySum + 8 + 4
)

func (f *memoryFile) Load() (newest []byte, err error) {
	for _, path := range f.paths {
		data, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, f.forget(err) // a file with a higher number would count more than what is saved from now on
		}
		if len(data) < memoryHeader {
			continue
		}
		number, end := binary.NativeEndian.Uint64(data[memorySum:]), memoryHeader+uint64(binary.NativeEndian.Uint32(data[memorySum+8:]))
		if uint64(len(data)) < end || crc32.ChecksumIEEE(data[memorySum:end]) != binary.NativeEndian.Uint32(data) {
			continue // the process was killed while it wrote this, and has not acted on it
		}
		if number >= f.written {
			f.written, newest = number, data[memoryHeader:end]
		}
	}
	return newest, nil
}

func (f *memoryFile) Save(content []byte) error {
	data := binary.NativeEndian.AppendUint64(make([]byte, memorySum, memoryHeader+len(content)), f.written+1)
	data = append(binary.NativeEndian.AppendUint32(data, uint32(len(content))), content...)
	binary.NativeEndian.PutUint32(data, crc32.ChecksumIEEE(data[memorySum:]))
	err := writeInPlace(f.paths[(f.written+1)%2], data)
	if err == nil {
		f.written++
		return nil
	}
	return f.forget(err)
}

// forget removes the files after an error, and returns that.
func (f *memoryFile) forget(err error) error {
	for _, path := range f.paths {
		if gone := os.Remove(path); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
			return fmt.Errorf("%w; %w: %w", err, ErrFormerStays, gone)
		}
	}
	return err
}

func writeInPlace(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Close())
}
