package script

import (
	"bytes"
	"os"
)

// oomProtection is the daemon's negative oom_score_adj (proc(5)), which children would inherit. The OOM killer would
// then end the services on the host rather than a script that leaks memory.
//
// The daemon cannot change the value of a child that runs as another user. It therefore gives up its own protection
// for the duration of each fork. The kernel lets any process return to the value that systemd gave it.
type oomProtection struct {
	// file is nil if the daemon has no protection. It stays open, because /proc/self belongs to root once a child has
	// changed its user while it still shared the daemon's memory.
	file  *os.File
	value []byte
}

// openOOMProtection reads the protection from path. If the file cannot be used, children inherit the protection.
func openOOMProtection(path string) oomProtection {
	value, err := os.ReadFile(path)
	if err != nil || !bytes.HasPrefix(value, []byte("-")) {
		return oomProtection{}
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return oomProtection{}
	}
	return oomProtection{file: file, value: value}
}

// without calls fork while the daemon has no protection. A failure to change the value must not keep scripts from
// running, so it is ignored.
func (p oomProtection) without(fork func() error) error {
	if p.file == nil {
		return fork()
	}
	_, _ = p.file.WriteAt([]byte("0\n"), 0)
	defer func() { _, _ = p.file.WriteAt(p.value, 0) }()
	return fork()
}

func (p oomProtection) close() {
	if p.file != nil {
		p.file.Close()
	}
}
