package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"
)

// print prints a result: in JSON or YAML as the daemon returned it, otherwise the text that table returns.
func (c *ctl) print(result any, table func() string) error {
	var text []byte
	var err error
	switch c.format {
	case "json":
		text, err = jsonText(result)
	case "yaml":
		text, err = yamlText(result)
	default:
		text = []byte(table())
	}
	if err == nil {
		_, err = c.stdout.Write(text)
	}
	if err != nil {
		return fmt.Errorf("print the result: %w", err)
	}
	return nil
}

func jsonText(result any) ([]byte, error) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err := encoder.Encode(result)
	return b.Bytes(), err
}

// yamlText encodes a result with the keys of the JSON form in their order. It parses the JSON form, which is valid
// YAML.
func yamlText(result any) ([]byte, error) {
	text, err := jsonText(result)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	useBlockStyle(&document)
	var b bytes.Buffer
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	err = encoder.Encode(&document)
	return b.Bytes(), err
}

// useBlockStyle removes JSON's braces and quotes. The encoder adds quotes where necessary.
func useBlockStyle(n *yaml.Node) {
	n.Style = 0
	for _, child := range n.Content {
		useBlockStyle(child)
	}
}

// row is one line of a table, with notes in the lines below it.
type row struct {
	cells []string
	notes []string
	bad   bool
}

// table formats rows in aligned columns below their titles.
func table(p paint, titles []string, rows []row) string {
	var cells strings.Builder
	w := tabwriter.NewWriter(&cells, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(titles, "\t"))
	for _, r := range rows {
		fmt.Fprintln(w, strings.Join(r.cells, "\t"))
	}
	w.Flush() // Writing to memory cannot fail.
	lines := strings.Split(cells.String(), "\n")
	var b strings.Builder
	fmt.Fprintln(&b, p.head(strings.TrimRight(lines[0], " ")))
	for i, r := range rows {
		line := strings.TrimRight(lines[i+1], " ")
		if r.bad {
			line = p.bad(line)
		}
		fmt.Fprintln(&b, line)
		for _, note := range r.notes {
			fmt.Fprintln(&b, "  "+note)
		}
	}
	return b.String()
}

// list joins names for a cell. Names beyond the limit are only counted. A limit of 0 means none.
func list(names []string, limit int) string {
	if limit > 0 && len(names) > limit {
		return fmt.Sprintf("%s +%d more", strings.Join(names[:limit], ","), len(names)-limit)
	}
	return orDash(strings.Join(names, ","))
}

func orDash(text string) string { return cmp.Or(text, "-") }

// ago formats the time that has passed, such as 42s or 3h10m. It returns "-" for the zero time.
func ago(since, now time.Time) string {
	passed := max(now.Sub(since), 0)
	switch {
	case since.IsZero():
		return "-"
	case passed < time.Minute:
		return fmt.Sprintf("%ds", int(passed.Seconds()))
	case passed < time.Hour:
		return fmt.Sprintf("%dm", int(passed.Minutes()))
	case passed < 48*time.Hour:
		return fmt.Sprintf("%dh%dm", int(passed.Hours()), int(passed.Minutes())%60)
	}
	return fmt.Sprintf("%dd", int(passed.Hours())/24)
}

// terminalSize returns the columns and rows of the terminal behind a stream, or zeros if it is not a terminal.
func terminalSize(stream any) (columns, rows int) {
	f, ok := stream.(*os.File)
	if !ok {
		return 0, 0
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0, 0
	}
	return cmp.Or(int(size.Col), 80), cmp.Or(int(size.Row), 24) // some terminals do not report their size
}

// paint colours whole lines if the output is a terminal that has colours, and NO_COLOR is not set.
type paint bool

func paintFor(w io.Writer) paint {
	columns, _ := terminalSize(w)
	return paint(columns > 0 && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb")
}

func (p paint) bad(line string) string  { return p.with("\x1b[31m", line) }
func (p paint) warn(line string) string { return p.with("\x1b[33m", line) }
func (p paint) head(line string) string { return p.with("\x1b[1m", line) }

func (p paint) with(code, line string) string {
	if !p {
		return line
	}
	return code + line + "\x1b[0m"
}
