package main

import (
	"strings"
	"testing"

	"vipd/cmd/vipctl/doctor"
)

// The last line must mention warnings, because some users read only that line.
func TestDoctorSummaryLine(t *testing.T) {
	for severity, end := range map[doctor.Severity]string{
		doctor.Note:    "No problems found.\n",
		doctor.Warning: "but there are warnings.\n",
		doctor.Problem: "  fix it\n",
	} {
		d := diagnosis{
			Findings: []doctor.Finding{{Severity: severity, About: "sysctl", Text: "a setting", Remedy: "fix it"}},
		}
		if text := d.text(paint(false)); !strings.HasSuffix(text, end) {
			t.Errorf("%s: the output does not end with %q:\n%s", severity, end, text)
		}
	}
}
