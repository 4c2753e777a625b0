package main

import (
	"io"
	"testing"

	"vipd/e2e/frozen"
)

func TestFlagsOfFormerReleases(t *testing.T) {
	frozen.Names(t, "flags.txt", frozen.Commands(newCommand(io.Discard, io.Discard)))
}
