package spec

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// parse returns the root node of the file's only document that is not blank. It returns nil if the file is empty or has a problem.
func (d *Document) parse(data []byte) (root *yaml.Node) {
	if len(data) > MaxFileSize {
		d.Add("", fmt.Sprintf("the file has %d bytes", len(data)), fmt.Sprintf("keep it within %d", MaxFileSize))
		return nil
	}
	text, err := DecodeText(data)
	switch {
	case err != nil:
		d.AddError("", err)
		return nil
	case countYAMLEntries(text) > maxYAMLEntries:
		d.Add("", fmt.Sprintf("the file has more than %d entries", maxYAMLEntries), fmt.Sprintf("use fewer values, and at most %d groups", MaxGroups))
		return nil
	}
	d.invisible = invisibleIn(text)
	for parser := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := parser.Decode(&document); {
		case errors.Is(err, io.EOF):
			return root
		case err != nil:
			d.addSyntaxError(text, err)
			return nil
		case isBlank(&document):
		case root != nil:
			d.lines[""] = document.Line
			d.Add("", "a second document begins here", "remove the `---` line, or put the rest into a file of its own")
			return nil
		default:
			root = document.Content[0]
		}
	}
}

// isBlank reports whether a document consists only of `---`.
func isBlank(doc *yaml.Node) bool {
	if len(doc.Content) == 0 {
		return true
	}
	root := doc.Content[0]
	return root.Kind == yaml.ScalarNode && root.Tag == "!!null" && root.Value == ""
}

// addSyntaxError reports an error from the YAML parser. The most common cause is a character that looks like a space. It may be far
// above the line that the parser names, so it is reported in preference.
func (d *Document) addSyntaxError(text string, err error) {
	named := 1
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	if _, scanErr := fmt.Sscanf(message, "line %d: ", &named); scanErr == nil {
		_, message, _ = strings.Cut(message, ": ")
	}
	d.lines[""] = named
	suspect := ""
	number := 0
	for line := range strings.Lines(text) {
		number++
		beforeComment, _, _ := strings.Cut(line, "#")
		if cause := cmp.Or(checkStart(line), checkControl(line), checkVisible(beforeComment), checkDash(line)); cause != nil {
			d.lines[""] = number
			d.AddError("", cause)
			return
		}
		// The parser often names the line before the one that it stumbles over.
		if found := suspectIn(beforeComment); found != "" && suspect == "" && (number == named || number == named+1) {
			d.lines[""] = number
			suspect = ", and the line contains " + found
		}
	}
	d.Add("", "invalid YAML"+suspect, message)
}

// checkStart returns a Problem if a line is indented with a tab, or is a directive for a version that the parser refuses.
func checkStart(line string) error {
	switch {
	case strings.HasPrefix(strings.TrimLeft(line, " -"), "\t") && strings.TrimSpace(line) != "":
		return Problem{Text: "a tab indents this line", Remedy: "indent with spaces"}
	case strings.HasPrefix(line, "%YAML 1.2"):
		return Problem{Text: "the line is a YAML directive", Remedy: "remove it"}
	}
	return nil
}
