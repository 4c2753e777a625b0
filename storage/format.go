package storage

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

const (
	// formatVersion is the format of new directories. Every change of what is stored raises it.
	formatVersion = 5
	// upgradedVersion is the first format that Upgrade has written.
	upgradedVersion = 3
	versionPrefix   = "vipd data directory "
)

// Format returns the number in the file "version". It is for the caller to [Dir.Upgrade] a directory that needs it. Format
// first completes an Upgrade that has failed after taking effect.
func (d *Dir) Format() (int, error) {
	version, err := d.readFormat()
	if err == nil && version >= upgradedVersion {
		err = d.finishUpgrade()
	}
	return version, err
}

// readFormat reads the file "version", or creates it in a new directory.
func (d *Dir) readFormat() (int, error) {
	path := d.file("version")
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) && !exists(d.file("instance")) {
		return formatVersion, d.writeFormat()
	}
	if err != nil {
		return 0, damaged(path, err)
	}
	number, _ := strings.CutPrefix(string(data), versionPrefix)
	version, err := strconv.Atoi(strings.TrimSuffix(number, "\n"))
	switch {
	case err != nil || version < 1:
		return 0, damaged(path, fmt.Errorf("contains %q", data))
	case version > formatVersion:
		return 0, fmt.Errorf("%w: %s has format %d, but this vipd supports %d; reinstall the newer vipd",
			ErrNewerVersion, d.path, version, formatVersion)
	}
	return version, nil
}

// writeFormat durably marks the directory as having the current format.
func (d *Dir) writeFormat() error {
	return replaceFile(d.disk, d.file("version"), fmt.Appendf(nil, "%s%d\n", versionPrefix, formatVersion))
}
