package spec

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Marshal encodes the struct that v points to as YAML, omitting defaults. Decode reads the result back to an equal
// value.
//
// The elements of top-level lists are written with one key per line, and anything deeper in flow style. Lists tagged
// `yaml:",lines"` get one line per element.
func (r Rules) Marshal(v any) ([]byte, error) {
	e := encoder{rules: r}
	root := e.mapping("", nil, reflect.ValueOf(v).Elem(), 0)
	quoteInvisible(root)
	var b bytes.Buffer
	writer := yaml.NewEncoder(&b)
	writer.SetIndent(2)
	writer.CompactSeqIndent()
	if err := errors.Join(e.err, writer.Encode(root)); err != nil {
		return nil, fmt.Errorf("write YAML: %w", err)
	}
	// The encoder takes most invisible characters for printable ones.
	var escapes []string
	for c := range invisibleIn(b.String()) {
		escapes = append(escapes, string(c), escape(c))
	}
	return []byte(strings.NewReplacer(escapes...).Replace(b.String())), nil
}

// quoteInvisible puts the scalars that have an invisible character in double quotes, the only style that has escapes.
func quoteInvisible(n *yaml.Node) {
	if strings.ContainsFunc(n.Value, IsInvisible) {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		quoteInvisible(child)
	}
}

// encoder converts Go values to a YAML node tree and collects the errors.
type encoder struct {
	rules Rules
	err   error
}

// blockDepth is the deepest level at which mappings use block style. The document is level 0.
const blockDepth = 1

// value encodes v. If v is a list and lines is set, each element gets a line of its own.
func (e *encoder) value(rule string, in Ancestors, v reflect.Value, depth int, lines bool) *yaml.Node {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return e.value(rule, in, v.Elem(), depth, lines)
	case isMapping(v.Type()):
		return e.mapping(rule, in, v, depth)
	case v.Kind() == reflect.Slice && v.Len() == 1 && e.rules[rule].TakesOne:
		return e.value(rule+"[]", in, v.Index(0), depth, false)
	case v.Kind() == reflect.Slice:
		list := yaml.Node{Kind: yaml.SequenceNode}
		if !lines {
			list.Style = yaml.FlowStyle
		}
		for i := range v.Len() {
			list.Content = append(list.Content, e.value(rule+"[]", in, v.Index(i), depth, false))
		}
		return &list
	case v.Kind() == reflect.Map:
		var n yaml.Node
		e.err = errors.Join(e.err, n.Encode(v.Interface()))
		n.Style = yaml.FlowStyle
		return &n
	}
	value := fileForm(v.Interface())
	if text, ok := value.(encoding.TextMarshaler); ok {
		data, err := text.MarshalText()
		value = string(data)
		e.err = errors.Join(e.err, err)
	}
	n := yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(value)}
	if reflect.TypeOf(value).Kind() == reflect.String {
		n.Tag = "!!str" // The tag makes the encoder quote a string that looks like a number.
	}
	return &n
}

// mapping encodes the struct v without the fields that have their default, in its short form if possible.
func (e *encoder) mapping(rule string, in Ancestors, v reflect.Value, depth int) *yaml.Node {
	n := yaml.Node{Kind: yaml.MappingNode}
	if depth > blockDepth {
		n.Style = yaml.FlowStyle
	}
	in = in.with(v)
	names := fieldNames(v.Type())
	for i, name := range names {
		field := v.Field(i)
		tag := v.Type().Field(i).Tag
		at := JoinKeys(rule, name)
		_, hasDefault := e.rules[at].valueIn(in, field.Type())
		isOmitted := !hasDefault && omits(tag) && isEmpty(field)
		isPrinted := e.rules[at].Printed != "" && field.String() == e.rules[at].Printed
		if isOmitted || (e.rules[at].isDefault(in, field) && !isPrinted) {
			continue
		}
		lines := depth == 0 || strings.HasSuffix(tag.Get("yaml"), ",lines")
		n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name},
			e.value(at, in, field, depth+1, lines))
	}
	onlyFirstField := len(n.Content) == 2 && n.Content[0].Value == names[0]
	if hasShortForm(v.Type()) && onlyFirstField && !strings.ContainsAny(n.Content[1].Value, " \t") {
		return n.Content[1]
	}
	return &n
}

// omits reports whether a field is left out when it is zero.
func omits(tag reflect.StructTag) bool { return strings.Contains(tag.Get("json"), ",omit") }

func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}
