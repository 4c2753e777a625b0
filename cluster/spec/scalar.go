package spec

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A scalar is read as the type of its field. YAML's own guess of the type, and so the quotes, do not matter.

var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

// checkCharacters reports the characters of a scalar that the user cannot have meant. A typographic character is
// permitted within quotes, and an invisible one only as an escape. The parser has already resolved the escapes, so an invisible
// character counts as escaped if it does not occur in the file itself.
func (d *Document) checkCharacters(n *yaml.Node) error {
	for _, c := range n.Value {
		if IsInvisible(c) && d.invisible[c] {
			return invisibleProblem(c)
		}
	}
	if n.Style != 0 {
		return checkDecoded(n.Value)
	}
	return cmp.Or(checkDecoded(n.Value), checkQuote(n.Value))
}

// setScalar reads n into a string, a bool or an integer.
func setScalar(n *yaml.Node, bound Bound, v reflect.Value) error {
	switch v.Kind() {
	case reflect.String:
		choices := bound.choices()
		if i := slices.IndexFunc(choices, func(choice string) bool { return strings.EqualFold(choice, n.Value) }); i >= 0 {
			v.SetString(choices[i])
		} else {
			v.SetString(n.Value)
		}
	case reflect.Bool:
		value, ok := booleans[strings.ToLower(n.Value)]
		if !ok {
			return mismatch(n, v)
		}
		v.SetBool(value)
	default:
		return setInteger(n, bound, v)
	}
	return nil
}

// setInteger reads a leading zero as decimal, as keepalived does. Other bases need their prefix, such as 0x.
func setInteger(n *yaml.Node, bound Bound, v reflect.Value) error {
	digits := strings.ReplaceAll(n.Value, "_", "")
	base := 10
	if strings.ContainsAny(digits, "xXoObB") {
		base = 0
	}
	value, err := strconv.ParseInt(digits, base, 64)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return mismatch(n, v)
	case err == nil && v.CanInt() && !v.OverflowInt(value):
		v.SetInt(value)
	case err == nil && v.CanUint() && value >= 0 && !v.OverflowUint(uint64(value)):
		v.SetUint(uint64(value))
	default:
		return Problem{Text: Short(n.Value) + " is out of range", Remedy: bound.remedy()}
	}
	return nil
}

// mismatch returns the Problem that n does not have the form of v's kind.
func mismatch(n *yaml.Node, v reflect.Value) error {
	want := yamlKinds[v.Kind()]
	remedy := want.remedy
	if v.Kind() == reflect.Struct {
		remedy += "; known keys: " + strings.Join(fieldNames(v.Type()), ", ")
	}
	if suspect := suspectIn(n.Value); suspect != "" {
		remedy += "; it contains " + suspect
	}
	return Problem{Text: fmt.Sprintf("%s is not %s", describe(n), want.name), Remedy: remedy}
}

// isListOfOne reports whether a scalar can only mean a list of one element of type t. Several words may be meant as several strings.
func isListOfOne(n *yaml.Node, t reflect.Type) bool {
	isText := t.Kind() == reflect.String || hasShortForm(t)
	return !isText || !strings.ContainsAny(n.Value, " ,")
}
