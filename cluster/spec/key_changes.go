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
	return r.changes(rule, "", Ancestors{before}, Ancestors{after})
}

// changes compares the innermost structs of before and after. path is the prefix of the keys in the result.
func (r Rules) changes(rule, path string, before, after Ancestors) []KeyChange {
	oldStruct := reflect.ValueOf(before[len(before)-1]).Elem()
	newStruct := reflect.ValueOf(after[len(after)-1]).Elem()
	var found []KeyChange
	for i, name := range fieldNames(oldStruct.Type()) {
		oldField := oldStruct.Field(i)
		newField := newStruct.Field(i)
		if reflect.DeepEqual(oldField.Interface(), newField.Interface()) {
			continue
		}
		if oldField.Kind() == reflect.Pointer && !oldField.IsNil() && !newField.IsNil() {
			oldField = oldField.Elem()
			newField = newField.Elem()
		}
		fieldRule := JoinKeys(rule, name)
		key := JoinKeys(path, name)
		tag := oldStruct.Type().Field(i).Tag
		switch {
		case isMapping(oldField.Type()) && !hasShortForm(oldField.Type()):
			found = append(found, r.changes(fieldRule, key, before.with(oldField), after.with(newField))...)
		case strings.HasSuffix(tag.Get("yaml"), ",lines"):
			oldElements := r.elements(fieldRule, before, oldField)
			newElements := r.elements(fieldRule, after, newField)
			found = append(found, changedElements(key, oldElements, newElements)...)
		default:
			oldText := r.text(fieldRule, before, oldField, omits(tag))
			newText := r.text(fieldRule, after, newField, omits(tag))
			if oldText != newText {
				found = append(found, KeyChange{Key: key, Before: oldText, After: newText})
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
		elements[i] = element{id: text, text: text}
		if isMapping(v.Type()) {
			elements[i].id = fmt.Sprint(v.Field(0).Interface())
		}
	}
	return elements
}

// changedElements returns one change for each element that was added, modified or removed.
func changedElements(key string, before, after []element) []KeyChange {
	oldTexts := map[string]string{}
	for _, e := range before {
		oldTexts[e.id] = e.text
	}
	var found []KeyChange
	newTexts := map[string]string{}
	for _, e := range after {
		newTexts[e.id] = e.text
		if oldTexts[e.id] != e.text {
			found = append(found, KeyChange{Key: key, Before: oldTexts[e.id], After: e.text})
		}
	}
	for _, e := range before {
		if newTexts[e.id] == "" {
			found = append(found, KeyChange{Key: key, Before: e.text})
		}
	}
	if len(found) == 0 && !slices.Equal(before, after) {
		found = []KeyChange{{Key: key}}
	}
	return found
}

// text returns a value as single-line YAML. An empty value without a default yields "", except that false and 0 are
// spelled out unless omitZero is set.
func (r Rules) text(rule string, in Ancestors, v reflect.Value, omitZero bool) string {
	defaultValue, hasDefault := r[rule].valueIn(in, v.Type())
	showsZero := !omitZero && (v.Kind() == reflect.Bool || v.Kind() == reflect.Int)
	switch {
	case r[rule].isDefault(in, v):
		v = defaultValue
	case !hasDefault && isEmpty(v) && !showsZero:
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
