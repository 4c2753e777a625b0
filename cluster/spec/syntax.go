package spec

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// parse returns the root node of the file's only document. It returns nil if the file is empty or has a problem.
func (d *Document) parse(data []byte) *yaml.Node {
	switch {
	case len(data) > MaxFileSize:
		d.Add("", fmt.Sprintf("the file has %d bytes", len(data)), fmt.Sprintf("keep it within %d", MaxFileSize))
		return nil
	case countYAMLEntries(data) > maxYAMLEntries:
		d.Add("", fmt.Sprintf("the file has more than %d entries", maxYAMLEntries), "use fewer values")
		return nil
	case !utf8.Valid(data):
		d.Add("", "this is not UTF-8 text", "save the file as UTF-8")
		return nil
	}
	parser := yaml.NewDecoder(bytes.NewReader(data))
	var first, second yaml.Node
	err := parser.Decode(&first)
	if err == nil {
		err = parser.Decode(&second)
	}
	switch {
	case err == nil:
		d.lines[""] = second.Line
		d.Add("", "a second document begins here", "remove the `---` line, or put the rest into a file of its own")
		return nil
	case !errors.Is(err, io.EOF):
		d.addSyntaxError(data, err)
		return nil
	case isBlank(&first):
		return nil
	}
	return first.Content[0]
}

// isBlank reports whether a document is absent or consists only of `---`.
func isBlank(doc *yaml.Node) bool {
	if len(doc.Content) == 0 {
		return true
	}
	root := doc.Content[0]
	return root.Kind == yaml.ScalarNode && root.Tag == "!!null" && root.Value == ""
}

// addSyntaxError reports an error from the YAML parser. The most common cause is a tab, which may be far above the line
// that the parser names, so a tab is reported in preference.
func (d *Document) addSyntaxError(data []byte, err error) {
	i := 0
	for line := range strings.Lines(string(data)) {
		i++
		if strings.HasPrefix(strings.TrimLeft(line, " "), "\t") && strings.TrimSpace(line) != "" {
			d.lines[""] = i
			d.Add("", "a tab indents this line", "indent with spaces")
		}
	}
	line := 1
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	if _, scanErr := fmt.Sscanf(text, "line %d: ", &line); scanErr == nil {
		_, text, _ = strings.Cut(text, ": ")
	}
	d.lines[""] = line
	d.Add("", "invalid YAML", text)
}
