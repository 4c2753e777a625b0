package spec

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// MaxFileSize is the maximum size of a configuration file, in bytes.
const MaxFileSize = 4 << 20

// A byte limit alone does not bound memory: the three bytes "{}," decode to a group of several hundred bytes. These
// limits are checked before anything is allocated. They leave room for a specification with the maximum number of
// groups and addresses.
const (
	maxListLength   = 4 * MaxAddresses // elements of one list; Validate names the limit for a list that is a little too long
	maxListElements = 100_000          // elements of all lists together
	maxValues       = 500_000          // list elements and mapping entries together
	maxYAMLEntries  = 250_000          // see countYAMLEntries
	maxJSONDepth    = 32
)

// ErrTooLarge is returned for input that exceeds a size limit.
var ErrTooLarge = errors.New("too large")

// ReadAll reads r to its end. It returns ErrTooLarge as soon as r has delivered more than limit bytes.
func ReadAll(r io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(data) > limit {
		return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit)
	}
	return data, err
}

// ReadFile is like os.ReadFile, but stops with ErrTooLarge after limit bytes. That also covers endless files such as
// /dev/zero.
func ReadFile(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := ReadAll(f, limit)
	if errors.Is(err, ErrTooLarge) {
		return nil, &os.PathError{Op: "read", Path: name, Err: err}
	}
	return data, err
}

// CheckJSONSize returns ErrTooLarge if a JSON text has more elements than a specification can need. Call it before
// decoding untrusted input. It does not validate the syntax.
func CheckJSONSize(data []byte) error {
	type container struct {
		isList bool
		length int
	}
	open := make([]container, 0, maxJSONDepth)
	var values, listElements int
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			i = endOfJSONString(data, i)
			continue
		case ']', '}':
			open = open[:max(len(open)-1, 0)]
			continue
		case '[', '{':
			if len(open) == maxJSONDepth {
				return fmt.Errorf("%w: nested more than %d levels deep", ErrTooLarge, maxJSONDepth)
			}
			open = append(open, container{isList: data[i] == '['})
		case ',':
			if len(open) == 0 {
				continue
			}
		default:
			continue
		}

		// An opening bracket or a comma starts another value in the innermost container.
		innermost := &open[len(open)-1]
		innermost.length++
		values++
		if innermost.isList {
			listElements++
		}
		switch {
		case innermost.length > maxListLength:
			return fmt.Errorf("%w: a list or object has more than %d elements", ErrTooLarge, maxListLength)
		case listElements > maxListElements:
			return fmt.Errorf("%w: more than %d list elements", ErrTooLarge, maxListElements)
		case values > maxValues:
			return fmt.Errorf("%w: more than %d values", ErrTooLarge, maxValues)
		}
	}
	return nil
}

// endOfJSONString returns the index of the quote that closes the string starting at data[start], or an index past the
// end if the string is unterminated.
func endOfJSONString(data []byte, start int) int {
	i := start + 1
	for i < len(data) && data[i] != '"' {
		if data[i] == '\\' {
			i++
		}
		i++
	}
	return i
}

// countYAMLEntries returns an upper bound on the number of list elements and mapping entries in a YAML text.
//
// The YAML parser has no size limit and builds its whole tree at once. Every entry needs an indicator, however, so
// counting those bounds the tree. Indicators in comments and strings are counted too, which errs on the safe side.
func countYAMLEntries(data string) int {
	entries := 0
	for i, c := range data {
		switch c {
		case ',', '[', '{':
			entries++
		case '-', '?', ':':
			// These are indicators only before white space, which includes the non-ASCII line breaks.
			if next := data[i+1:]; len(next) == 0 || next[0] <= ' ' || next[0] > '~' {
				entries++
			}
		}
	}
	return entries
}
