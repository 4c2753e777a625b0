package nodefile

import (
	"os"
	"regexp"
)

// defaultDataDir is the data directory of a node file without data_dir.
const defaultDataDir = "/var/lib/vipd"

var dataDirLine = regexp.MustCompile(`(?m)^data_dir:[ \t]*["']?([^"'\s]+)`)

// GuessDataDir returns the data directory of a node file that may be missing or invalid, even as YAML.
func GuessDataDir(path string) string {
	if file, err := Load(path); err == nil {
		return file.DataDir
	}
	text, _ := os.ReadFile(path) // an unreadable file has no data_dir line
	if match := dataDirLine.FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return defaultDataDir
}
