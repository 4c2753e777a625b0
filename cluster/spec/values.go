package spec

import (
	"encoding"
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// parserOf returns the function that parses a scalar into type t, or nil if t has no special syntax.
func parserOf(t reflect.Type) func(text string) (any, error) {
	into := reflect.New(t)
	switch v := into.Interface().(type) {
	case *time.Duration:
		return parseDuration
	case *netip.Addr:
		return parseAddress
	case *netip.Prefix:
		return parsePrefix
	case encoding.TextUnmarshaler:
		return func(text string) (any, error) {
			err := v.UnmarshalText([]byte(text))
			return into.Elem().Interface(), err
		}
	}
	return nil
}

func parseAddress(text string) (any, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Zone() != "" {
		return nil, Problem{Text: Quoted(text) + " is not an address",
			Remedy: "write it as 192.168.1.2 or 2001:db8::2, without a prefix length or port"}
	}
	return ip, nil
}

var paddedOctet = regexp.MustCompile(`^(\d+\.){0,3}0\d+([./]|$)`)

// parsePrefix parses an address in CIDR notation. Without a prefix length it assumes /32 or /128.
func parsePrefix(text string) (any, error) {
	if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
		return netip.PrefixFrom(ip, ip.BitLen()), nil
	}
	p, err := netip.ParsePrefix(text)
	if err != nil && paddedOctet.MatchString(text) {
		return nil, Problem{Text: Quoted(text) + " has a leading zero, which some programs read as octal", Remedy: "remove it"}
	}
	if err != nil {
		return nil, Problem{
			Text: Quoted(text) + " is not an address", Remedy: "write it as 192.168.1.100/24 or 2001:db8::100/64",
		}
	}
	return p, nil
}

// Duration formats a time.Duration as it is written in a configuration file.
type Duration time.Duration

// ParseDuration is like [time.ParseDuration], but ignores spaces and the case of the units.
func ParseDuration(text string) (time.Duration, error) {
	return time.ParseDuration(strings.ToLower(unitSpace.ReplaceAllString(text, "$1")))
}

// unitSpace matches a unit and the spaces around it. A space between two digits is a mistake.
var unitSpace = regexp.MustCompile(` *(\pL+) *`)

func parseDuration(text string) (any, error) {
	value, err := ParseDuration(text)
	if _, numberErr := strconv.ParseFloat(text, 64); err != nil && numberErr == nil {
		return nil, Problem{
			Text: Short(text) + " has no unit", Remedy: fmt.Sprintf("write %[1]ss or %[1]sms", Short(text)),
		}
	}
	if err != nil {
		return nil, Problem{
			Text: fmt.Sprintf("%q is not a duration", Short(text)), Remedy: "write it as 50ms, 3s or 1m30s",
		}
	}
	return value, nil
}

// String omits trailing zero units: 1m instead of 1m0s.
func (d Duration) String() string {
	s := time.Duration(d).String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// Short truncates user input for use in a message.
func Short(text string) string {
	const maxLength = 60
	if len(text) <= maxLength {
		return text
	}
	return strings.ToValidUTF8(text[:maxLength], "") + "…"
}

// Quoted truncates user input, and quotes it if it is empty or contains spaces or unusual characters.
func Quoted(text string) string {
	text = Short(text)
	if text == "" || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return strconv.QuoteToASCII(text) // A letter of another alphabet can look like a Latin one.
	}
	return text
}
