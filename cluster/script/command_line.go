package script

import (
	"io"
	"os"
	"strings"
)

// elfMagic begins a compiled program.
const elfMagic = "\x7fELF"

// commandLine returns the arguments for execve. A script without a #! line is run by /bin/sh, as in keepalived.
func commandLine(path string, args []string) []string {
	line := append([]string{path}, args...)
	f, err := os.Open(path)
	if err != nil {
		return line // it may be readable only by the script user; otherwise execve reports the error
	}
	defer f.Close()
	magic := make([]byte, 4)
	_, err = io.ReadFull(f, magic)
	kernelCanRun := strings.HasPrefix(string(magic), "#!") || string(magic) == elfMagic
	if err == nil && kernelCanRun {
		return line
	}
	return append([]string{"/bin/sh"}, line...)
}
