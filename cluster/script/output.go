package script

import (
	"strings"
	"sync"
	"unicode"
)

// maxLine is the maximum length in bytes of what OneLine returns. These texts travel in every health report.
const maxLine = 100

// OneLine returns the first line of text, without unprintable characters and shortened to 100 bytes.
func OneLine(text string) string {
	text, _, _ = strings.Cut(strings.TrimSpace(text), "\n")
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.ToValidUTF8(text, " "))
	if len(text) > maxLine {
		text = strings.ToValidUTF8(text[:maxLine-3], "") + "…"
	}
	return text
}

// Summary joins the reason why a script failed and the beginning of its output into one short line.
func Summary(reason, output string) string {
	if output = OneLine(output); output != "" {
		reason += ": " + output
	}
	return OneLine(reason)
}

// firstBytes keeps the beginning of what is written to it and discards the rest.
type firstBytes struct {
	mu   sync.Mutex
	kept strings.Builder
}

const maxOutput = 1024 // bytes that are kept of what a script prints

func (f *firstBytes) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept.Write(p[:min(len(p), maxOutput-f.kept.Len())])
	return len(p), nil
}

func (f *firstBytes) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.kept.String()
}
