package lab

import (
	"os"

	"golang.org/x/sys/unix"
)

// MemoryDir returns a directory for temporary files that is on a tmpfs. It returns [os.TempDir] if /dev/shm is small or
// forbids executables, as in most containers.
func MemoryDir() string {
	const dir, minFree = "/dev/shm", 1 << 30
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return os.TempDir()
	}
	free := fs.Bavail * uint64(fs.Bsize)
	if free < minFree || fs.Flags&unix.ST_NOEXEC != 0 {
		return os.TempDir()
	}
	return dir
}
