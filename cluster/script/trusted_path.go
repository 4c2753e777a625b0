package script

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// trustedPath returns the real path of a script, or an error if it may not run. The script must be in one of dirs. It
// and all directories above it must belong to root, and no other user may write to them. Otherwise another user could
// replace the script and thereby control the daemon. These rules also prevent a change between the check and the
// execution.
func trustedPath(path string, dirs []string) (string, error) {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	if !below(real, dirs) {
		return "", fmt.Errorf("%s is in none of this node's script_dirs, %s; put it there, or add its directory in the node file",
			real, strings.Join(dirs, ", "))
	}
	info, err := os.Stat(real)
	switch {
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", real)
	case info.Mode()&0o111 == 0:
		return "", fmt.Errorf("%s is not executable; chmod 755 it", real)
	}
	return real, onlyRoot(real)
}

// TrustedDir returns an error if scripts in a directory may not run, because a user other than root could change them.
func TrustedDir(dir string) error {
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	return onlyRoot(real)
}

func onlyRoot(real string) error {
	for part := real; ; part = filepath.Dir(part) {
		if err := checkOwner(part); err != nil {
			return err
		}
		if part == "/" {
			return nil
		}
	}
}

func below(real string, dirs []string) bool {
	for _, dir := range dirs {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil && strings.HasPrefix(real, strings.TrimSuffix(resolved, "/")+"/") {
			return true
		}
	}
	return false
}

// checkOwner returns an error if a user other than root can change a file or directory.
func checkOwner(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t).Uid //nolint:forcetypeassert // always true on Linux
	switch {
	case owner != 0:
		return fmt.Errorf("%s is owned by user %d; chown it to root", path, owner)
	case info.Mode().Perm()&0o022 != 0:
		return fmt.Errorf("%s can be written by others than root; chmod go-w it", path)
	}
	return nil
}
