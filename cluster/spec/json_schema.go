package spec

import (
	"fmt"
	"reflect"
	"time"
)

// JSONSchema is a JSON Schema (draft 2020-12) for editors. It covers the keys, their types and the rules in [Bound],
// but not rules that relate several values.
type JSONSchema struct {
	Dialect     string                 `json:"$schema,omitempty"`
	Title       string                 `json:"title,omitempty"`
	Description string                 `json:"description,omitempty"`
	Type        any                    `json:"type,omitempty"` // a type name or a list of them
	OneOf       []*JSONSchema          `json:"oneOf,omitempty"`
	Items       *JSONSchema            `json:"items,omitempty"`
	Properties  map[string]*JSONSchema `json:"properties,omitempty"`
	Additional  any                    `json:"additionalProperties,omitempty"` // false, or the schema of a map's values
	Enum        []any                  `json:"enum,omitempty"`
	Minimum     any                    `json:"minimum,omitempty"`
	Maximum     any                    `json:"maximum,omitempty"`
	Pattern     string                 `json:"pattern,omitempty"`
	MaxLength   int                    `json:"maxLength,omitempty"`
	Default     any                    `json:"default,omitempty"`

	// Order lists the keys of Properties in declaration order.
	Order []string `json:"-"`
}

// Schema returns the schema of a file that is decoded into v.
func (r Rules) Schema(title string, v any) *JSONSchema {
	s := r.schemaOf("", reflect.TypeOf(v))
	s.Dialect = "https://json-schema.org/draft/2020-12/schema"
	s.Title = title
	return s
}

// schemaOf returns the schema of the key at path, whose Go type is t.
func (r Rules) schemaOf(path string, t reflect.Type) *JSONSchema {
	b := r[path]
	hasParser := parserOf(t) != nil
	s := &JSONSchema{Type: "integer"}
	if _, isComputed := b.Default.(func(Ancestors) any); !isComputed {
		s.Default = fileForm(b.Default)
	}
	target := s // The rule applies to the elements of a list or map, and otherwise to the value itself.
	switch {
	case t.Kind() == reflect.Pointer:
		return r.schemaOf(path, t.Elem())
	case isMapping(t):
		s.Type = "object"
		s.Additional = false
		s.Properties = map[string]*JSONSchema{}
		for i, name := range fieldNames(t) {
			s.Properties[name] = r.schemaOf(JoinKeys(path, name), t.Field(i).Type)
			s.Order = append(s.Order, name)
		}
		if hasParser || hasShortForm(t) {
			return &JSONSchema{OneOf: []*JSONSchema{{Type: "string"}, s}}
		}
	case hasParser && t.Kind() != reflect.Struct, b.Parse != nil && t.Kind() == reflect.Int:
		s.Type = []string{"string", "integer"} // a duration, with a unit or as a plain number
	case hasParser, t.Kind() == reflect.String:
		s.Type = "string"
	case t.Kind() == reflect.Slice:
		s.Type = "array"
		s.Items = r.schemaOf(path+"[]", t.Elem())
		target = s.Items
		if b.TakesOne {
			s = &JSONSchema{OneOf: []*JSONSchema{s.Items, s}}
		}
	case t.Kind() == reflect.Map:
		target = r.schemaOf(path+"[]", t.Elem())
		s.Type = "object"
		s.Additional = target
	case t.Kind() == reflect.Bool:
		s.Type = "boolean"
	}
	target.Enum = b.OneOf
	target.MaxLength = b.MaxLength
	if b.Pattern != nil {
		target.Pattern = b.Pattern.String()
	}
	if _, isDuration := b.Min.(time.Duration); isDuration { // JSON Schema cannot bound durations.
		target.Description = fmt.Sprintf("%v to %v", fileForm(b.Min), fileForm(b.Max))
	} else {
		target.Minimum = b.Min
		target.Maximum = b.Max
	}
	return s
}

// Keys calls f for every key nested in s, with its schema and its path, such as groups[].name.
func (s *JSONSchema) Keys(path string, f func(path string, s *JSONSchema)) {
	for _, name := range s.Order {
		f(JoinKeys(path, name), s.Properties[name])
		s.Properties[name].Keys(JoinKeys(path, name), f)
	}
	for _, one := range s.OneOf {
		one.Keys(path, f)
	}
	if s.Items != nil {
		s.Items.Keys(path+"[]", f)
	}
}
