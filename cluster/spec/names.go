package spec

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// The rules for names.
var (
	// NodeName accepts a host name (RFC 1123 section 2.1) of at most 63 bytes.
	NodeName = Bound{
		Pattern: regexp.MustCompile(
			`^[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?(\.[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?)*$`),
		MaxLength: 63,
		What:      "a node name",
		Remedy:    "use at most 63 letters, digits, `-` and `.`, as in node1 or db-2.example",
	}
	// InterfaceName accepts what the kernel's dev_valid_name does, restricted to ASCII.
	InterfaceName = Bound{
		Pattern:   regexp.MustCompile(`^(\.{0,2}[!-\-0-9;-~]|\.{3})[!-.0-9;-~]*$`),
		MaxLength: 15,
		What:      "an interface name",
		Remedy:    "use 1 to 15 characters without space, `/` and `:`, as in eth0 or bond0.100",
	}
	// UnitName accepts the name of a systemd unit (systemd.unit(5)) that is short enough to be the instance of another.
	UnitName = Bound{
		Pattern:   regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9:_.@\\-]*$`),
		MaxLength: 200,
		What:      "the name of a unit",
		Remedy:    "write it as `systemctl status` shows it, such as nginx.service",
		Parse:     func(text string) (any, error) { return WithUnitType(text), nil },
	}
	// Label is the rule for the keys and the values of a node's labels.
	Label = PlainName("a label")
)

// PlainName returns the rule for the names of groups, checks and sets. what is a phrase such as "a group name".
func PlainName(what string) Bound {
	return Bound{
		Pattern: regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$`),
		What:    what,
		Remedy:  "use at most 63 letters, digits, `_`, `.` and `-`, with a letter or digit first",
	}
}

// unitType matches the suffix of a unit's full name.
var unitType = regexp.MustCompile(`\.(service|socket|target|device|mount|automount|swap|timer|path|slice|scope)$`)

// WithUnitType returns the full name of a unit. As for systemctl, the default type is service.
func WithUnitType(name string) string {
	if name == "" || unitType.MatchString(name) {
		return name
	}
	return name + ".service"
}

// CheckService returns a Problem unless a group could have the unit with this full name as its service.
func CheckService(unit string) error {
	switch {
	case !strings.HasSuffix(unit, ".service"):
		return Problem{Text: Quoted(unit) + " is not a service", Remedy: "name a unit that ends in .service, which may require other units"}
	case strings.HasSuffix(unit, "@.service"):
		return Problem{Text: Quoted(unit) + " is a template", Remedy: "name one of its instances"}
	case unit == "vipd.service" || strings.HasPrefix(unit, "vipd-"):
		return Problem{Text: Quoted(unit) + " belongs to vipd itself", Remedy: "name the unit that serves the clients"}
	}
	return nil
}

// CheckPath returns a Problem unless path is absolute and clean. The remedy quotes example.
func CheckPath(path, example string) error {
	isClean := filepath.Clean(path) == path && !strings.ContainsRune(path, 0)
	if !isClean || path == "/" || !filepath.IsAbs(path) {
		return Problem{
			Text: fmt.Sprintf("%q is not a plain absolute path", Short(path)), Remedy: "write it like " + example,
		}
	}
	return nil
}
