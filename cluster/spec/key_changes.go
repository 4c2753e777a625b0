package spec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// KeyChange is a key whose value differs between two configurations. Before and After are single-line YAML, and are
// empty where the key is absent. If both are empty, a list was only reordered.
type KeyChange struct{ Key, Before, After string }

// Changes compares two pointers to structs of the same type and returns the differences in key order. rule is the
// struct's path in r. Lists tagged `yaml:",lines"` yield one change per element.
func (r Rules) Changes(rule string, before, after any) []KeyChange {
	beforeValue := reflect.ValueOf(before).Elem()
	afterValue := reflect.ValueOf(after).Elem()
	return r.changes(rule, "", Ancestors{before}, Ancestors{after}, beforeValue, afterValue)
}

func (r Rules) changes(rule, path string, inBefore, inAfter Ancestors, before, after reflect.Value) (found []KeyChange) {
	for i, name := range fieldNames(before.Type()) {
		b, a := before.Field(i), after.Field(i)
		at := JoinKeys(rule, name)
		key := JoinKeys(path, name)
		tag := before.Type().Field(i).Tag
		if reflect.DeepEqual(b.Interface(), a.Interface()) {
			continue
		}
		if b.Kind() == reflect.Pointer && !b.IsNil() && !a.IsNil() {
			b = b.Elem()
			a = a.Elem()
		}
		switch {
		case isMapping(b.Type()) && !hasShortForm(b.Type()):
			nested := r.changes(at, key, append(inBefore, b.Addr().Interface()), append(inAfter, a.Addr().Interface()),
				b, a)
			found = append(found, nested...)
		case strings.HasSuffix(tag.Get("yaml"), ",lines"):
			found = append(found, changedElements(key, r.elements(at, inBefore, b), r.elements(at, inAfter, a))...)
		default:
			was := r.text(at, inBefore, b, omits(tag))
			is := r.text(at, inAfter, a, omits(tag))
			if was != is {
				found = append(found, KeyChange{key, was, is})
			}
		}
	}
	return found
}

// element is a list element. id, its first field, matches it with its counterpart in the other list.
type element struct{ id, text string }

func (r Rules) elements(rule string, in Ancestors, list reflect.Value) []element {
	elements := make([]element, list.Len())
	for i := range elements {
		v := list.Index(i)
		text := r.text(rule+"[]", in, v, false)
		elements[i] = element{text, text}
		if isMapping(v.Type()) {
			elements[i].id = fmt.Sprint(v.Field(0).Interface())
		}
	}
	return elements
}

func changedElements(key string, before, after []element) (found []KeyChange) {
	was, is := map[string]string{}, map[string]string{}
	for _, e := range before {
		was[e.id] = e.text
	}
	for _, e := range after {
		is[e.id] = e.text
		if was[e.id] != e.text {
			found = append(found, KeyChange{key, was[e.id], e.text})
		}
	}
	for _, e := range before {
		if is[e.id] == "" {
			found = append(found, KeyChange{key, e.text, ""})
		}
	}
	if len(found) == 0 && !slices.Equal(before, after) {
		found = []KeyChange{{Key: key}}
	}
	return found
}

// text returns a value as single-line YAML. If omits is set, a zero value without a default yields "".
func (r Rules) text(rule string, in Ancestors, v reflect.Value, omits bool) string {
	value, has := r[rule].valueIn(in, v.Type())
	switch {
	case has && r[rule].isDefault(in, v):
		v = value
	case !has && isEmpty(v) && (omits || v.Kind() != reflect.Bool && v.Kind() != reflect.Int):
		return ""
	}
	e := encoder{rules: r}
	node := e.value(rule, in, v, blockDepth+1, false)
	if node.Kind == yaml.ScalarNode {
		return node.Value
	}
	text, err := yaml.Marshal(node)
	if err != nil {
		return "?" // Unreachable: Marshal encodes the same node.
	}
	return strings.TrimSpace(string(text))
}
