package spec

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Decode reads the single YAML document in data into the struct that v points to. file is used only in messages. v is
// valid only if the returned document's Err is nil. Decode applies defaults but does not check bounds; see
// [Rules.Check].
//
// Keys are the fields' yaml tags, or else their json tags. A field whose key is absent gets its default, or is left
// unchanged. Supported types are structs, slices, maps with string keys, pointers, strings, bools, integers, durations,
// IP addresses and implementations of encoding.TextUnmarshaler. A struct whose first field is tagged `yaml:",alone"`
// may be written as just that field's value, and a list of one scalar as that scalar.
func (r Rules) Decode(file string, data []byte, v any) *Document {
	d := &Document{file: file, lines: map[string]int{}}
	if root := d.parse(data); root != nil {
		values := decoder{doc: d, rules: r, valuesLeft: maxValues, bytesLeft: MaxFileSize}
		values.decode(root, "", root.Line, reflect.ValueOf(v).Elem())
		if values.exhausted() {
			reflect.ValueOf(v).Elem().SetZero() // Spare the caller from validating a huge partial result.
			return d
		}
	}
	applyDefault := func(path, rule string, in Ancestors, field reflect.Value) {
		if value, ok := r[rule].valueIn(in, field.Type()); ok && !d.Has(path) {
			field.Set(value)
		}
	}
	r.visit(d, "", "", nil, reflect.ValueOf(v).Elem(), applyDefault)
	return d
}

// decoder copies a YAML node tree into Go values.
type decoder struct {
	doc   *Document
	rules Rules
	// The budgets count a value every time an alias refers to it, which defeats "billion laughs" documents.
	valuesLeft   int
	elementsUsed int
	bytesLeft    int
}

func (d *decoder) exhausted() bool {
	return d.valuesLeft < 0 || d.bytesLeft < 0 || d.elementsUsed > maxListElements
}

// charge deducts the direct children of n from the budgets, before any memory is allocated for them. It reports whether
// decoding may continue.
func (d *decoder) charge(n *yaml.Node) bool {
	d.valuesLeft -= len(n.Content)
	d.bytesLeft -= len(n.Value)
	if n.Kind == yaml.MappingNode {
		for i := 0; i < len(n.Content) && !d.exhausted(); i += 2 { // Keys and values alternate.
			d.bytesLeft -= len(n.Content[i].Value)
		}
	}
	if n.Kind == yaml.SequenceNode {
		d.elementsUsed += len(n.Content)
	}
	if d.exhausted() {
		d.doc.Add("", fmt.Sprintf("the file has more than %d list elements, %d values or %d bytes", maxListElements, maxValues, MaxFileSize),
			"use fewer; an alias counts each time that it is used")
	}
	return !d.exhausted()
}

// decode reads n, whose key is on the given line, into v. The recursion ends even for cyclic aliases, because no
// supported type is recursive.
func (d *decoder) decode(n *yaml.Node, path string, line int, v reflect.Value) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if d.charge(n) {
		d.decodeValue(n, path, line, v)
	}
}

// decodeValue handles pointers, scalars with a parser of their own, and short forms. The rest goes to decodeKind.
func (d *decoder) decodeValue(n *yaml.Node, path string, line int, v reflect.Value) {
	d.doc.lines[path] = line
	bound := d.rules[ruleOf(path)]
	isScalar := n.Kind == yaml.ScalarNode
	parse := bound.Parse
	if parse == nil {
		parse = parserOf(v.Type())
	}
	switch err := d.doc.checkCharacters(n); {
	case err != nil:
		d.doc.AddError(path, err)
	case n.Style&yaml.TaggedStyle != 0:
		d.doc.Add(path, "has the tag "+n.Tag, "remove the tag")
	case isScalar && n.Tag == "!!null":
		d.doc.Add(path, "has no value", "give it one or remove the line")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.decodeValue(n, path, line, v.Elem())
	case isScalar && parse != nil:
		value, err := parse(n.Value)
		if err == nil {
			v.Set(reflect.ValueOf(value))
		}
		d.doc.AddError(path, err)
	case isScalar && bound.TakesOne && v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		d.decodeValue(n, path, line, v.Index(0))
	case isScalar && v.Kind() == reflect.Slice && isListOfOne(n, v.Type().Elem()):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		d.decodeValue(n, path+"[0]", line, v.Index(0))
	case isScalar && hasShortForm(v.Type()):
		d.decodeValue(n, path, line, v.Field(0))
	case parse != nil && !isMapping(v.Type()):
		d.doc.Add(path, describe(n)+" is not allowed here", "write a single value")
	default:
		d.decodeKind(n, path, v)
	}
}

// kind describes the YAML form of a Go kind, and the error message if the input has another form.
type kind struct {
	node         yaml.Kind
	name, remedy string
}

var (
	mappingKind = kind{yaml.MappingNode, "a mapping", "write it as `key: value`"}
	numberKind  = kind{yaml.ScalarNode, "an integer", "write decimal digits"}
	yamlKinds   = map[reflect.Kind]kind{
		reflect.Struct: mappingKind,
		reflect.Map:    mappingKind,
		reflect.Slice: {
			yaml.SequenceNode, "a list", "begin each element with `- ` on a line of its own, or write [a, b]",
		},
		reflect.String: {yaml.ScalarNode, "a string", "write a single value"},
		reflect.Bool:   {yaml.ScalarNode, "true or false", "write true or false"},
		reflect.Int:    numberKind,
		reflect.Uint8:  numberKind,
		reflect.Uint64: numberKind,
	}
)

// decodeKind reads n into v according to the Go kind of v.
func (d *decoder) decodeKind(n *yaml.Node, path string, v reflect.Value) {
	want, known := yamlKinds[v.Kind()]
	switch {
	case !known:
		panic(fmt.Sprintf("spec: %s has the unsupported type %s", path, v.Type()))
	case n.Kind != want.node:
		d.doc.AddError(path, mismatch(n, v))
	case v.Kind() == reflect.Struct:
		d.decodeStruct(n, path, v)
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		d.pairs(n, path, func(key, value *yaml.Node) {
			elem := reflect.New(v.Type().Elem()).Elem()
			d.decode(value, JoinKeys(path, key.Value), key.Line, elem)
			v.SetMapIndex(reflect.ValueOf(key.Value).Convert(v.Type().Key()), elem)
		})
	case v.Kind() == reflect.Slice && len(n.Content) > maxListLength:
		d.doc.Add(path, fmt.Sprintf("the list has %d elements", len(n.Content)),
			fmt.Sprintf("use fewer; a specification can have up to %d groups and %d addresses", MaxGroups, MaxAddresses))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
		for i, item := range n.Content {
			d.decode(item, fmt.Sprintf("%s[%d]", path, i), item.Line, v.Index(i))
		}
	default:
		d.doc.AddError(path, setScalar(n, d.rules[ruleOf(path)], v))
	}
}

func (d *decoder) decodeStruct(n *yaml.Node, path string, v reflect.Value) {
	names := fieldNames(v.Type())
	d.pairs(n, path, func(key, value *yaml.Node) {
		at := JoinKeys(path, key.Value)
		if i := slices.Index(names, key.Value); i >= 0 {
			d.decode(value, at, key.Line, v.Field(i))
			return
		}
		remedy := "known keys: " + strings.Join(names, ", ")
		if key.Value == "<<" {
			remedy = "merge keys are not supported; write the keys out"
		}
		d.doc.lines[at] = key.Line
		meant := Nearest(key.Value, names)
		if meant != "" {
			remedy = fmt.Sprintf("did you mean `%s`? %s", meant, remedy)
		}
		d.doc.Add(at, "unknown key", remedy)
		if meant != "" { // The intended key is missing only because of this typo, so suppress that error.
			d.doc.failed = append(d.doc.failed, JoinKeys(path, meant))
		}
	})
}

// pairs calls f for each entry of a mapping. It reports and skips keys that are duplicates or not strings.
func (d *decoder) pairs(n *yaml.Node, path string, f func(key, value *yaml.Node)) {
	lines := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		first, isDuplicate := lines[key.Value]
		switch {
		case key.Kind != yaml.ScalarNode || key.Tag == "!!null":
			d.doc.Add(path, "a key is not a string", "write `key: value`")
		case d.doc.checkCharacters(key) != nil:
			d.doc.lines[JoinKeys(path, key.Value)] = key.Line
			d.doc.AddError(JoinKeys(path, key.Value), d.doc.checkCharacters(key))
		case isDuplicate:
			d.doc.lines[JoinKeys(path, key.Value)] = key.Line
			d.doc.Add(JoinKeys(path, key.Value), fmt.Sprintf("is also on line %d", first), "keep one of them")
		default:
			lines[key.Value] = key.Line
			f(key, n.Content[i+1])
		}
	}
}

// describe names a node in an error message.
func describe(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Style != 0:
		return strconv.Quote(Short(n.Value))
	}
	return "`" + Short(n.Value) + "`"
}

// Nearest returns the name of which key is probably a misspelling, or "" if there is none. The two must differ in a
// single place and by at most two characters, ignoring case.
func Nearest(key string, names []string) string {
	for _, name := range names {
		a := strings.ToLower(key)
		b := strings.ToLower(name)
		shorter := min(len(a), len(b))
		var prefix, suffix int
		for prefix < shorter && a[prefix] == b[prefix] {
			prefix++
		}
		for prefix+suffix < shorter && a[len(a)-1-suffix] == b[len(b)-1-suffix] {
			suffix++
		}
		differing := max(len(a), len(b)) - prefix - suffix
		if differing < min(3, len(name)-1) {
			return name
		}
	}
	return ""
}
