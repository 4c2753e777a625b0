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

// conditionsAsMarkdown returns an entry for each code, the most severe first.
func conditionsAsMarkdown() string {
	var text strings.Builder
	for _, severity := range []Severity{Critical, Warning, Info} {
		fmt.Fprintf(&text, "\n### Severity: %s\n", severity)
		for _, d := range Definitions() {
			if example := OfGroup(d.Code, "GROUP", "NODE", ""); d.Severity == severity {
				fmt.Fprintf(&text, "\n#### %s\n\n**%s.** %s\n", d.Code, example.Message(), example.Remedy())
			}
		}
	}
	return text.String()
}
