package importer

import (
	"regexp"
	"strings"
)

const blanks = " \t\r\v\f"

// words splits a line as keepalived does for most directives. Double quotes group words, and always start or end a
// word. Text after an unclosed quote is dropped.
func words(text string) (list []string) {
	for {
		text = strings.TrimLeft(text, blanks)
		if text == "" {
			return list
		}
		var word string
		if quoted, isQuoted := strings.CutPrefix(text, `"`); isQuoted {
			var closed bool
			word, text, closed = strings.Cut(quoted, `"`)
			if !closed {
				return list
			}
		} else {
			end := strings.IndexAny(text+`"`, blanks+`"`)
			word = text[:end]
			text = text[end:]
		}
		list = append(list, word)
	}
}

// shellWords splits a line as keepalived does for commands: single quotes also count, quotes may appear inside a word,
// and a backslash escapes the next character. ok is false for an unclosed quote.
func shellWords(text string) (list []string, ok bool) {
	var word strings.Builder
	var quote byte
	open := false // a word has begun, possibly an empty quoted one
	end := func() {
		if open {
			list = append(list, word.String())
		}
		word.Reset()
		open = false
	}
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\' && i+1 < len(text):
			i++
			word.WriteByte(text[i])
			open = true
		case c == quote && quote != 0:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
			open = true
		case quote == 0 && strings.IndexByte(blanks, c) >= 0:
			end()
		default:
			word.WriteByte(c)
			open = true
		}
	}
	end()
	return list, quote == 0
}

// command returns a directive's command and the optional user and group after it. keepalived splits the line, and then
// splits the first argument again.
func (r *reader) command(d *directive) (command, user []string, ok bool) {
	line, ok := shellWords(d.line.text)
	if ok && len(line) > 1 {
		command, ok = shellWords(line[1])
	}
	if !ok || len(command) == 0 {
		r.reject(d.line, "%s: the command is empty, or a quote is not closed", d.line.text)
		return nil, nil, false
	}
	// A command that is no program is run by a shell after all, like that of keepalived's own sample.
	if syntax := findShellSyntax(line[1]); syntax != "" && !strings.HasPrefix(line[1], "<") {
		r.warn(d.line, "keepalived uses no shell, so it passes %s as an argument to %s; "+
			"write a script for the whole command", strings.TrimSpace(syntax), command[0])
	}
	if shellOnly.MatchString(command[0]) {
		r.warn(d.line, "keepalived uses no shell, and %s is not a program; write a script for the whole command", command[0])
	}
	return command, line[2:], true
}

// findShellSyntax returns a part of a command to which a shell would give a meaning, or "".
func findShellSyntax(command string) string {
	unquoted := quotedText.ReplaceAllString(command, "_")
	if syntax := shellSyntax.FindString(unquoted); syntax != "" {
		return syntax
	}
	for word := range strings.FieldsSeq(unquoted) {
		// A URL matches no file, so a shell would pass its wildcards on too.
		if expandedWord.MatchString(word) && !strings.Contains(word, "://") {
			return word
		}
	}
	return ""
}

var (
	// shellSyntax matches operators, redirections and substitutions. An & within a word is more likely part of a URL.
	shellSyntax = regexp.MustCompile(`\|\|?|&&|[12&]?>\S*|&(?:\s|$)|[;<` + "`" + `]|\$[({\w?$@*#!]\S*`)
	// expandedWord matches a home directory, a comment, a list in braces, and a wildcard that is unlikely to be a regular expression.
	expandedWord = regexp.MustCompile(`^[~#*]|\{.*,.*\}|/.*[*?[]`)
	// shellOnly matches a first word that only a shell understands: an assignment, a keyword, or a built-in command without a program.
	shellOnly = regexp.MustCompile(`^(?:\w+=.*|[!.:({]|\[\[|if|for|while|until|case|exit|exec|eval|command|type|cd|source|export|set)$`)
	// quotedText matches text to which a shell would give no meaning, or that is passed to a shell.
	quotedText = regexp.MustCompile(`\\.|'[^']*'|"[^"]*"`)
)

// redact hides passwords and keys, which reports and errors must not repeat.
func redact(text string) string {
	fields := strings.Fields(text)
	for i, f := range fields[:max(len(fields)-1, 0)] {
		if f == "auth_pass" || (i == 0 && f == "key") {
			return strings.Join(fields[:i+1], " ") + " ***"
		}
	}
	return strings.Join(fields, " ")
}
