package spec

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Rules maps key paths, such as groups[].priority, to their constraints and defaults. Decoding, encoding, validation
// and the JSON Schema all derive from the same rules.
type Rules map[string]Bound

// Bound is the rule for one key. For a list or map it applies to each value. Zero fields impose nothing.
type Bound struct {
	Min, Max  any // inclusive range, as int or time.Duration
	OneOf     []any
	Pattern   *regexp.Regexp
	MaxLength int    // maximum length of a string that matches Pattern
	What      string // describes Pattern, such as "a group name"
	Remedy    string // for error messages; by default derived from the range or choices
	Missing   string // makes the key required; the remedy if it is absent
	// Default is the value for an absent key, or a func(Ancestors) any that computes it. For a string, the empty value
	// also means the default.
	Default any
	// Printed is a value that is printed even if it is the default, because that default depends on distant keys.
	Printed string
	// TakesOne says that a single value is the usual form of a list, so that the JSON Schema and error messages know it.
	TakesOne bool
	// Parse overrides the type's parser. It may return a Problem to supply a remedy.
	Parse func(text string) (any, error)
}

// Ancestors holds pointers to the structs that enclose a value, outermost first.
type Ancestors []any

// with returns a copy of in that ends with the struct v.
func (in Ancestors) with(v reflect.Value) Ancestors {
	return append(slices.Clip(in), v.Addr().Interface())
}

// Enclosing returns the innermost ancestor of type T, or a pointer to a zero T if there is none.
func Enclosing[T any](in Ancestors) *T {
	for _, v := range slices.Backward(in) {
		if v, ok := v.(*T); ok {
			return v
		}
	}
	return new(T)
}

// WithDefault returns b with the given default.
func (b Bound) WithDefault(value any) Bound {
	b.Default = value
	return b
}

// Required returns b for a required key. remedy is shown if the key is absent.
func (b Bound) Required(remedy string) Bound {
	b.Missing = remedy
	return b
}

func (b Bound) remedy() string {
	switch {
	case b.Remedy != "":
		return b.Remedy
	case b.Min != nil:
		return fmt.Sprintf("use %v to %v", fileForm(b.Min), fileForm(b.Max))
	case b.OneOf != nil:
		return "write one of " + strings.Join(b.choices(), ", ")
	}
	return ""
}

// choices returns OneOf as text.
func (b Bound) choices() []string {
	choices := make([]string, len(b.OneOf))
	for i, choice := range b.OneOf {
		choices[i] = fmt.Sprint(choice)
	}
	return choices
}

// valueIn returns the default converted to t, and whether there is a default.
func (b Bound) valueIn(in Ancestors, t reflect.Type) (reflect.Value, bool) {
	value := b.Default
	if f, ok := value.(func(Ancestors) any); ok {
		value = f(in)
	}
	if value == nil || t.Kind() == reflect.Pointer {
		return reflect.Value{}, false
	}
	return reflect.ValueOf(value).Convert(t), true
}

// isDefault reports whether there is a default and v has it. An empty string counts as the default.
func (b Bound) isDefault(in Ancestors, v reflect.Value) bool {
	value, ok := b.valueIn(in, v.Type())
	if !ok {
		return false
	}
	isEmptyString := v.Kind() == reflect.String && v.IsZero()
	return isEmptyString || reflect.DeepEqual(v.Interface(), value.Interface())
}

// fileForm converts a value to the form that it has in a file.
func fileForm(value any) any {
	if d, ok := value.(time.Duration); ok {
		return Duration(d).String()
	}
	return value
}

// Check returns a Problem if value violates the rule.
func (b Bound) Check(value any) error {
	text := fmt.Sprint(fileForm(value))
	isTooLong := b.MaxLength > 0 && len(text) > b.MaxLength
	switch {
	case b.OneOf != nil && !slices.Contains(b.choices(), text):
		return Problem{Text: Quoted(text) + " is not a valid choice", Remedy: b.remedy()}
	case b.Pattern != nil && (isTooLong || !b.Pattern.MatchString(text)):
		return Problem{Text: fmt.Sprintf("%+q is not %s", Short(text), b.What), Remedy: b.Remedy}
	case b.Min != nil && (number(value) < number(b.Min) || number(value) > number(b.Max)):
		return Problem{Text: text + " is out of range", Remedy: b.remedy()}
	}
	return nil
}

func number(value any) int64 {
	return reflect.ValueOf(value).Convert(reflect.TypeFor[int64]()).Int()
}

// Check validates every field of the struct that v points to, and adds the problems to doc.
func (r Rules) Check(doc *Document, v any) {
	r.visit(doc, "", "", nil, reflect.ValueOf(v).Elem(), func(path, rule string, in Ancestors, field reflect.Value) {
		b, hasRule := r[rule]
		// A default may be copied from another key. It is validated there, so that the error is reported once.
		isUnset := b.Default == nil && field.IsZero()
		isAbsent := !doc.Has(path) && (isUnset || b.isDefault(in, field))
		isNil := field.Kind() == reflect.Pointer && field.IsNil()
		switch {
		case b.Missing != "" && isEmpty(field):
			doc.Add(path, "is missing", b.Missing)
		case !hasRule || isAbsent || isNil:
			return
		case field.Kind() == reflect.Slice:
			for i := range field.Len() {
				doc.AddError(fmt.Sprintf("%s[%d]", path, i), b.Check(field.Index(i).Interface()))
			}
		case field.Kind() == reflect.Map:
			for key, value := range field.Seq2() {
				doc.AddError(JoinKeys(path, key.String()), b.Check(value.Interface()))
			}
		default:
			doc.AddError(path, b.Check(reflect.Indirect(field).Interface()))
		}
	})
}

// visitor receives a field with its key path (groups[0].name), its rule path (groups[].name) and its ancestors.
type visitor func(path, rule string, in Ancestors, field reflect.Value)

// visit calls f for each field of the struct v and of the structs nested in it.
func (r Rules) visit(doc *Document, path, rule string, in Ancestors, v reflect.Value, f visitor) {
	in = in.with(v)
	for i, name := range fieldNames(v.Type()) {
		field := v.Field(i)
		at := JoinKeys(path, name)
		rule := JoinKeys(rule, name)
		if i == 0 && hasShortForm(v.Type()) && doc.Has(path) && !doc.Has(at) {
			at = path // The struct was written in its short form.
		}
		f(at, rule, in, field)
		switch {
		case field.Kind() == reflect.Pointer && !field.IsNil() && isMapping(field.Type().Elem()):
			r.visit(doc, at, rule, in, field.Elem(), f)
		case isMapping(field.Type()):
			r.visit(doc, at, rule, in, field, f)
		case field.Kind() == reflect.Slice && isMapping(field.Type().Elem()):
			for i := range field.Len() {
				item := fmt.Sprintf("%s[%d]", at, i)
				if path == "" {
					item = doc.Item(at, i, field.Index(i).Field(0).String())
				}
				r.visit(doc, item, rule+"[]", in, field.Index(i), f)
			}
		}
	}
}

var index = regexp.MustCompile(`\[\d+\]`)

// ruleOf returns the key in [Rules] for a key path: groups[].name for groups[3].name.
func ruleOf(path string) string { return index.ReplaceAllLiteralString(path, "[]") }

// fieldNames returns the keys of a struct's fields, in order.
func fieldNames(t reflect.Type) []string {
	names := make([]string, t.NumField())
	for i := range names {
		names[i] = keyOf(t.Field(i))
	}
	return names
}

func keyOf(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	if name == "" {
		name, _, _ = strings.Cut(f.Tag.Get("json"), ",")
	}
	return name
}

// isMapping reports whether t is a struct that is written as a mapping, unlike netip.Addr for example.
func isMapping(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.NumField() > 0 && keyOf(t.Field(0)) != ""
}

// hasShortForm reports whether the struct t has a short form that consists of its first field alone.
func hasShortForm(t reflect.Type) bool {
	return isMapping(t) && strings.HasSuffix(t.Field(0).Tag.Get("yaml"), ",alone")
}
