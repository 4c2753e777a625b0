package condition

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate the conditions in docs/troubleshooting.md")

const (
	troubleshootingPage = "../../docs/troubleshooting.md"
	// generatedMarker ends the comment after which the page is generated.
	generatedMarker = "-update`. -->\n"
)

func TestTroubleshootingPageIsCurrent(t *testing.T) {
	page, err := os.ReadFile(troubleshootingPage)
	if err != nil {
		t.Fatal(err)
	}
	handWritten, _, found := strings.Cut(string(page), generatedMarker)
	if !found {
		t.Fatalf("%s lacks the comment that starts the generated part", troubleshootingPage)
	}
	want := handWritten + generatedMarker + conditionsAsMarkdown()
	if *update {
		if err := os.WriteFile(troubleshootingPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is out of date; run: go test ./cluster/condition -update", troubleshootingPage)
	}
}

// conditionsAsMarkdown returns an index of the codes, followed by an entry for each.
func conditionsAsMarkdown() string {
	var index, entries strings.Builder
	for _, severity := range []Severity{Critical, Warning, Info} {
		var links []string
		for _, d := range Definitions() {
			if d.Severity != severity {
				continue
			}
			links = append(links, fmt.Sprintf("[%s](#%[1]s)", d.Code))
			example := OfGroup(d.Code, "GROUP", "NODE", "")
			fmt.Fprintf(&entries, "\n### %s\n\n**%s.** (%s)\n\n%s\n", d.Code, example.Message(), severity, example.Remedy())
		}
		fmt.Fprintf(&index, "| %s | %s |\n", severity, strings.Join(links, ", "))
	}
	return "\n| severity | codes |\n|---|---|\n" + index.String() + entries.String()
}
