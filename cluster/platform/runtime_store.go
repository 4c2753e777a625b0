package platform

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
)

// RuntimeStore keeps a small amount of data across restarts of the daemon. It need not survive a reboot.
type RuntimeStore interface {
	// Load returns the last saved data, or nil. Call it before the first Save.
	Load() ([]byte, error)
	// Save atomically replaces the data. After an error the store is empty, unless the error is ErrStaleData.
	Save([]byte) error
}

// ErrStaleData means that the previous data could be neither replaced nor removed.
var ErrStaleData = errors.New("the outdated content could not be removed")

// FileStore returns a RuntimeStore in the files path and path.1, which should be on a tmpfs because they are never
// synced. They are overwritten alternately and in place: a failover waits for the voters to save, and creating and
// renaming a file is far slower.
func FileStore(path string) RuntimeStore { return &fileStore{paths: [2]string{path, path + ".1"}} }

// DiscardStore returns a RuntimeStore that keeps nothing, so every process starts as if after a reboot.
func DiscardStore() RuntimeStore { return discardStore{} }

type discardStore struct{}

func (discardStore) Load() ([]byte, error) { return nil, nil }
func (discardStore) Save([]byte) error     { return nil }

type fileStore struct {
	paths   [2]string
	written uint64 // sequence number of the newest data, which is in paths[written%2]
}

// Offsets in a file. The checksum at offset 0 covers the sequence number, the length and the data. Any bytes after the
// data are left over from a longer write.
const (
	sequenceOffset = 4
	lengthOffset   = sequenceOffset + 8
	headerSize     = lengthOffset + 4
)

func (f *fileStore) Load() (newest []byte, err error) {
	for _, path := range f.paths {
		data, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, f.forget(err) // an unread file could later win over newer data
		}
		if len(data) < headerSize {
			continue
		}
		sequence := binary.NativeEndian.Uint64(data[sequenceOffset:])
		end := headerSize + uint64(binary.NativeEndian.Uint32(data[lengthOffset:]))
		if uint64(len(data)) < end || crc32.ChecksumIEEE(data[sequenceOffset:end]) != binary.NativeEndian.Uint32(data) {
			continue // The process was killed during this write, so it never acted on it.
		}
		if sequence >= f.written {
			f.written = sequence
			newest = data[headerSize:end]
		}
	}
	return newest, nil
}

func (f *fileStore) Save(content []byte) error {
	data := make([]byte, headerSize, headerSize+len(content))
	binary.NativeEndian.PutUint64(data[sequenceOffset:], f.written+1)
	binary.NativeEndian.PutUint32(data[lengthOffset:], uint32(len(content)))
	data = append(data, content...)
	binary.NativeEndian.PutUint32(data, crc32.ChecksumIEEE(data[sequenceOffset:]))
	err := writeInPlace(f.paths[(f.written+1)%2], data)
	if err == nil {
		f.written++
		return nil
	}
	return f.forget(err)
}

// forget removes both files after an error, and returns that error.
func (f *fileStore) forget(err error) error {
	for _, path := range f.paths {
		if removeErr := os.Remove(path); removeErr != nil && !errors.Is(removeErr, fs.ErrNotExist) {
			return fmt.Errorf("%w; %w: %w", err, ErrStaleData, removeErr)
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
