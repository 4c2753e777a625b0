package condition

import (
	"fmt"
	"slices"
	"strings"
)

// Enumerate joins names for use in a sentence, as in "a, b and c". Names after the third are only counted.
func Enumerate(names []string) string { return join(names, "and") }

// Alternatives is like [Enumerate], but joins the names with "or".
func Alternatives(names []string) string { return join(names, "or") }

func join(names []string, conjunction string) string {
	const maxNames = 3
	if more := len(names) - maxNames; more > 0 {
		names = append(slices.Clone(names[:maxNames]), fmt.Sprintf("%d more", more))
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
}
