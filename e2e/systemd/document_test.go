package systemd

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"

	"vipd/e2e/harness"
)

var (
	// codeBlock matches a fenced code block, and captures its language and its text.
	codeBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	// onHosts matches the first line of a block that is run on some hosts, such as "# On host1 and host2:".
	onHosts   = regexp.MustCompile(`^# On (.*):\n`)
	joinToken = regexp.MustCompile(`(?m)^vipd1-\S+$`)
)

// document is the text of the README or of a guide, or one section of it.
type document struct {
	*scenario
	text string
}

// page loads a file, given by its path from the root of the repository.
func (s *scenario) page(file string) document {
	s.Helper()
	text, err := os.ReadFile("../../" + file)
	s.Must(err)
	return document{s, string(text)}
}

// document loads the section of a file that begins with heading.
func (s *scenario) document(file, heading string) document {
	s.Helper()
	_, section, found := strings.Cut("\n"+s.page(file).text, "\n"+heading+"\n")
	if !found {
		s.Fatalf("%s has no %q", file, heading)
	}
	section, _, _ = strings.Cut(section, "\n##")
	return document{s, section}
}

// before returns the part of the document that precedes a text.
func (d document) before(text string) document {
	d.Helper()
	head, _, found := strings.Cut(d.text, text)
	if !found {
		d.Fatalf("the document does not contain %q", text)
	}
	return document{d.scenario, head}
}

// follow does what a reader would do. It runs the shell blocks in order, each on the hosts that its first line names,
// and pastes the join tokens that earlier blocks printed. If a block is followed by its output, follow repeats the
// block's last command until the output matches.
func (d document) follow() {
	d.Helper()
	var tokens []string
	blocks := codeBlock.FindAllStringSubmatch(d.text, -1)
	for i, block := range blocks {
		script := block[2]
		header := onHosts.FindStringSubmatch(script)
		if header == nil {
			continue
		}
		showsOutput := i+1 < len(blocks) && blocks[i+1][1] == ""
		for _, h := range d.hosts {
			switch {
			case !strings.Contains(header[1], h.Name):
			case showsOutput:
				h.expect(script, outputPattern(blocks[i+1][2]))
			case strings.Contains(script, "vipctl join -"):
				h.input(script, tokens[0])
				tokens = tokens[1:]
			default:
				output := h.run(interactiveShell + script)
				tokens = append(tokens, joinToken.FindAllString(output, -1)...)
			}
		}
	}
}

// interactiveShell stops a block at the first error, as a reader would, and accepts the defaults of apt's questions.
const interactiveShell = "set -e; export DEBIAN_FRONTEND=noninteractive\n"

// expect runs a script, and repeats its last line until that prints the expected output.
func (h *host) expect(script string, want *regexp.Regexp) {
	h.Helper()
	script = strings.TrimSpace(script)
	last := script[strings.LastIndex(script, "\n")+1:]
	h.run(interactiveShell + strings.TrimSuffix(script, last))
	// An attempt gets all the remaining time. A timeout would not end the command inside the host, so slow commands would
	// pile up.
	ctx := h.Wait()
	h.Must(harness.Await(ctx, last+" prints "+want.String(), func(context.Context) error {
		got, err := h.try(ctx, last, "")
		if err == nil && !want.MatchString(got) {
			return fmt.Errorf("the output is:\n%s", got)
		}
		return err
	}))
}

// outputPattern returns a pattern for output that a document shows. It ignores the width of columns.
func outputPattern(output string) *regexp.Regexp {
	pattern := regexp.QuoteMeta(strings.TrimSpace(output))
	return regexp.MustCompile(regexp.MustCompile(` +`).ReplaceAllString(pattern, ` +`))
}

// block returns the first code block that contains a text.
func (d document) block(text string) string {
	d.Helper()
	for _, block := range codeBlock.FindAllStringSubmatch(d.text, -1) {
		if strings.Contains(block[2], text) {
			return block[2]
		}
	}
	d.Fatalf("the section has no block with %q", text)
	return ""
}

// command returns the inline command that begins with the given words.
func (d document) command(prefix string) string {
	d.Helper()
	command := regexp.MustCompile("`(" + regexp.QuoteMeta(prefix) + "[^`]*)`").FindStringSubmatch(d.text)
	if command == nil {
		d.Fatalf("the section has no command %q", prefix)
	}
	return command[1]
}
