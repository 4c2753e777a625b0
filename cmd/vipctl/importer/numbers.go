package importer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// digits matches what C's strtol consumes. keepalived parses numbers with it, and mostly ignores the remainder.
var digits = regexp.MustCompile(`^[+-]?\d+`)

// strtol returns the number at the start of word, or 0 if there is none, and whether it makes up the whole word.
func strtol(word string) (n int, whole bool) {
	word = strings.TrimLeft(word, blanks)
	number := digits.FindString(word)
	n, _ = strconv.Atoi(number) // Atoi clamps on overflow, like strtol.
	return n, number == word
}

// number reads an integer leniently, as most directives do: "15s" is 15, and a non-number is 0. It leaves *to unchanged
// if keepalived would ignore the value.
func (r *reader) number(d *directive, to *int, low, high int) bool {
	n, _ := strtol(r.value(d))
	return r.storeInRange(d, to, n, low, high)
}

// strictNumber reads an integer for a directive that allows no trailing characters.
func (r *reader) strictNumber(d *directive, to *int, low, high int) {
	n, whole := strtol(r.value(d))
	if !whole {
		n = low - 1 // out of range, so that it is ignored
	}
	r.storeInRange(d, to, n, low, high)
}

// storeInRange stores n in *to and returns true if it is between low and high. Otherwise it warns.
func (r *reader) storeInRange(d *directive, to *int, n, low, high int) bool {
	if n < low || n > high {
		r.warnIgnored(d, "not an integer from %d to %d, so keepalived ignores it", low, high)
		return false
	}
	*to = n
	return true
}

// seconds reads a fractional number of seconds. keepalived shifts the decimal point textually, so "3s" means three
// microseconds.
func (r *reader) seconds(d *directive, to *time.Duration, low, high time.Duration) bool {
	whole, fraction, _ := strings.Cut(r.value(d), ".")
	n, _ := strtol(whole + (fraction + "000000")[:6])
	if len(fraction) > 6 && fraction[6] >= '5' {
		n++
	}
	t := min(time.Duration(n), time.Hour) * time.Microsecond
	if strings.HasPrefix(whole, "-") || t < low || t > high {
		r.warnIgnored(d, "not a number of seconds from %v to %v, so keepalived ignores it", low.Seconds(), high.Seconds())
		return false
	}
	*to = t
	return true
}

// warnIgnored warns about a directive that has no effect, probably by mistake.
func (r *reader) warnIgnored(d *directive, format string, args ...any) {
	d.setVerdict(NotNeeded, format, args...)
	r.warn(d.line, "%s: %s", redact(d.line.text), d.Text)
}

// flag reads on or off. A missing value means on. keepalived ignores any other word, so flag then returns previous.
func (r *reader) flag(d *directive, previous *bool) *bool {
	switch {
	case len(d.words) < 2 || slices.Contains([]string{"true", "on", "yes"}, d.words[1]):
		return new(true)
	case slices.Contains(strings.Fields(off), d.words[1]):
		return new(false)
	}
	r.warnIgnored(d, "neither on nor off, so keepalived ignores it")
	return previous
}

// off lists the spellings of a disabled flag.
const off = "off false no"
