package script

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
)

// digestLength is the number of hexadecimal digits in a digest. It has to tell a handful of files apart, and travels in every report.
const digestLength = 12

// digests remembers the digest of each script until its file changes.
type digests struct {
	mu     sync.Mutex
	byPath map[string]knownDigest
}

type knownDigest struct {
	inode     uint64
	changedAt syscall.Timespec
	digest    string
}

// Digest identifies the text of a script that may run. It returns "" for any other file, and for a compiled program, which differs
// between architectures anyway.
func (h *Helper) Digest(ctx context.Context, path string) string {
	info, err := os.Stat(path)
	if err != nil || h.MayRun(path) != nil {
		return ""
	}
	stat := info.Sys().(*syscall.Stat_t)
	h.digests.mu.Lock()
	defer h.digests.mu.Unlock()
	if known, found := h.digests.byPath[path]; found && known.inode == stat.Ino && known.changedAt == stat.Ctim {
		return known.digest
	}
	digest, err := readDigest(path)
	if errors.Is(err, fs.ErrPermission) { // Scripts with passwords are often readable only by root.
		digest, err = h.Exec(ctx, Command{Path: "sha256sum", Args: []string{path}, System: true, Background: true})
	}
	if err != nil || len(digest) < digestLength {
		digest = ""
	}
	digest = digest[:min(len(digest), digestLength)]
	h.digests.byPath[path] = knownDigest{inode: stat.Ino, changedAt: stat.Ctim, digest: digest}
	return digest
}

func readDigest(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	magic := make([]byte, len(elfMagic))
	if _, err := file.ReadAt(magic, 0); err == nil && string(magic) == elfMagic {
		return "", nil
	}
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return hex.EncodeToString(sum.Sum(nil)), err
}
