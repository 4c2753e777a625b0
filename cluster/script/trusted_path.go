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
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	if !isBelow(resolved, dirs) {
		return "", fmt.Errorf(
			"%s is in none of this node's script_dirs, %s; put it there, or add its directory in the node file",
			resolved, strings.Join(dirs, ", "))
	}
	info, err := os.Stat(resolved)
	switch {
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", resolved)
	case info.Mode()&0o111 == 0:
		return "", fmt.Errorf("%s is not executable; chmod 755 it", resolved)
	}
	return resolved, checkOwners(resolved)
}

// TrustedDir returns an error if scripts in a directory may not run, because a user other than root could change them.
func TrustedDir(dir string) error {
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	return checkOwners(resolved)
}

func checkOwners(resolved string) error {
	for part := resolved; ; part = filepath.Dir(part) {
		if err := checkOwner(part); err != nil {
			return err
		}
		if part == "/" {
			return nil
		}
	}
}

func isBelow(resolved string, dirs []string) bool {
	for _, dir := range dirs {
		dir, err := filepath.EvalSymlinks(dir)
		if err == nil && strings.HasPrefix(resolved, strings.TrimSuffix(dir, "/")+"/") {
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
	owner := info.Sys().(*syscall.Stat_t).Uid
	switch {
	case owner != 0:
		return fmt.Errorf("%s is owned by user %d; chown it to root", path, owner)
	case info.Mode().Perm()&0o022 != 0:
		return fmt.Errorf("%s can be written by others than root; chmod go-w it", path)
	}
	return nil
}
