package spec

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	encodings "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText returns the text of a file, which is UTF-8 unless it begins with the byte order mark of UTF-16. A byte that is not valid
// becomes U+FFFD, so that a comment in another encoding does no harm.
func DecodeText(data []byte) (string, error) {
	text, _, err := transform.Bytes(encodings.BOMOverride(encodings.UTF8.NewDecoder()), data)
	return string(text), err
}

// characterNames has the invisible characters that web pages and chats are most likely to add.
var characterNames = map[rune]string{
	'\u00a0': "a no-break space", '\u00ad': "a soft hyphen", '\u200b': "a zero-width space", '\u3000': "an ideographic space",
	'\ufeff': "a byte order mark", '\u2028': "a line separator", '\u2029': "a paragraph separator",
}

// IsInvisible reports whether c is a non-ASCII space, a formatting character or a variation selector.
func IsInvisible(c rune) bool {
	return c > unicode.MaxASCII && (unicode.IsSpace(c) || unicode.In(c, unicode.Cf, unicode.Variation_Selector))
}

// checkVisible returns a Problem that names the first invisible character of a text, if there is one.
func checkVisible(text string) error {
	for _, c := range text {
		if IsInvisible(c) {
			return invisibleProblem(c)
		}
	}
	return nil
}

func invisibleProblem(c rune) Problem {
	return Problem{
		Text:   fmt.Sprintf("the line contains %s (%U)", cmp.Or(characterNames[c], "an invisible character"), c),
		Remedy: fmt.Sprintf("retype it if it was pasted from a web page, or write %s in double quotes", escape(c)),
	}
}

// invisibleIn returns the invisible characters of a text.
func invisibleIn(text string) map[rune]bool {
	found := map[rune]bool{}
	for _, c := range text {
		if IsInvisible(c) {
			found[c] = true
		}
	}
	return found
}

// escape returns a non-ASCII character as YAML writes it within double quotes.
func escape(c rune) string { return strings.Trim(strconv.QuoteRuneToASCII(c), "'") }

// suspectIn names the first tab or non-ASCII character of a text, which is easily taken for another. It returns "" if there is none.
func suspectIn(text string) string {
	for _, c := range text {
		switch {
		case c == '\t':
			return "a tab"
		case c > unicode.MaxASCII:
			return fmt.Sprintf("%#U", c)
		}
	}
	return ""
}

// checkControl returns a Problem that names the first control character of a line. Those do harm even in a comment.
func checkControl(line string) error {
	for _, c := range line {
		switch {
		case c == 0:
			return Problem{Text: "the line contains a zero byte, as UTF-16 without a byte order mark or UTF-32 does", Remedy: "save the file as UTF-8"}
		case unicode.IsControl(c) && !unicode.IsSpace(c):
			return Problem{Text: fmt.Sprintf("the line contains a control character (%U)", c), Remedy: "delete it"}
		case unicode.In(c, unicode.Zl, unicode.Zp): // YAML ends the line there.
			return invisibleProblem(c)
		}
	}
	return nil
}

// checkDash returns a Problem if a line begins with a typographic dash, into which a word processor turns the hyphen of a list.
func checkDash(line string) error {
	if c, _ := utf8.DecodeRuneInString(strings.TrimSpace(line)); c != '-' && (unicode.Is(unicode.Dash, c) || c == '•') {
		return Problem{Text: fmt.Sprintf("the line begins with %#U", c), Remedy: "write a plain `-`"}
	}
	return nil
}

// checkQuote returns a Problem if a value begins with a typographic quote, which YAML takes for a part of the value.
func checkQuote(value string) error {
	if c, _ := utf8.DecodeRuneInString(value); c > unicode.MaxASCII && unicode.Is(unicode.Quotation_Mark, c) {
		return Problem{Text: fmt.Sprintf("the value begins with a typographic quote, %#U", c), Remedy: "write a plain `\"`"}
	}
	return nil
}

// checkDecoded returns a Problem if [DecodeText] has replaced a part of a text.
func checkDecoded(text string) error {
	if strings.ContainsRune(text, unicode.ReplacementChar) {
		return Problem{Text: "this is not UTF-8 text", Remedy: "save the file as UTF-8"}
	}
	return nil
}
