package script

import (
	"strings"
	"testing"
)

func TestOneLine(t *testing.T) {
	for in, want := range map[string]string{
		"":                       "",
		" a\nb":                  "a",
		"a\x1b[2Jb\x00":          "a [2Jb ",
		"\xff":                   " ",
		strings.Repeat("ä", 100): strings.Repeat("ä", 48) + "…",
	} {
		if got := OneLine(in); got != want {
			t.Errorf("OneLine(%q) = %q, want %q", in, got, want)
		}
	}
}
