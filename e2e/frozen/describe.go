package frozen

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// Fields describes the JSON encoding of a value's type, with one line for each field at any depth that gives its path
// and its kind. A method expression stands for its request and its response.
func Fields(name string, value any) []string {
	var s schema
	s.add(reflect.TypeOf(value), name, nil)
	return s.lines
}

// Positions is like [Fields] for an encoding that identifies fields by their position.
func Positions(name string, value any) []string {
	s := schema{ordered: true}
	s.add(reflect.TypeOf(value), name, nil)
	return s.lines
}

type schema struct {
	ordered bool
	lines   []string
}

// add describes t under the given path. within lists the enclosing structs, to stop at recursive types.
func (s *schema) add(t reflect.Type, name string, within []reflect.Type) {
	switch {
	case t.Kind() == reflect.Func: // The parameters are the receiver, the context and the request.
		s.add(t.In(2), name, within)
		s.add(t.Out(0), name+"/response", within)
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		s.lines = append(s.lines, name+" text")
	case t.Kind() == reflect.Pointer:
		s.add(t.Elem(), name, within)
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		s.add(t.Elem(), name+"[]", within)
	case t.Kind() == reflect.Map:
		s.add(t.Elem(), name+"{}", within)
	case reflect.New(t).Elem().CanConvert(reflect.TypeFor[float64]()):
		s.lines = append(s.lines, name+" number")
	case t.Kind() != reflect.Struct:
		s.lines = append(s.lines, name+" "+t.Kind().String())
	case !slices.Contains(within, t):
		for i := range t.NumField() {
			s.field(t.Field(i), i, name, append(within[:len(within):len(within)], t))
		}
	}
}

func (s *schema) field(field reflect.StructField, i int, name string, within []reflect.Type) {
	tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	switch {
	case !field.IsExported() || tag == "-":
	case s.ordered:
		s.add(field.Type, fmt.Sprintf("%s.%d", name, i), within)
	case field.Anonymous && tag == "":
		s.add(field.Type, name, within)
	case tag == "":
		s.add(field.Type, name+"."+field.Name, within)
	default:
		s.add(field.Type, name+"."+tag, within)
	}
}

// Commands lists a command, its subcommands, their aliases and their flags. It leaves out hidden ones.
func Commands(cmd *cobra.Command) (names []string) {
	path := cmd.CommandPath()
	names = append(names, path)
	for _, alias := range cmd.Aliases {
		names = append(names, strings.TrimSuffix(path, cmd.Name())+alias)
	}
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if flag.Hidden {
			return
		}
		names = append(names, path+" --"+flag.Name)
		if flag.Shorthand != "" {
			names = append(names, path+" -"+flag.Shorthand+" for --"+flag.Name)
		}
	})
	for _, child := range cmd.Commands() {
		if !child.Hidden {
			names = append(names, Commands(child)...)
		}
	}
	return names
}

// Metrics lists the metrics in Prometheus's text format by name, type and the names of their labels.
func Metrics(t testing.TB, text []byte) (names []string) {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	Must(t, err)
	for name, family := range families {
		var labels []string
		for _, label := range family.Metric[0].Label {
			labels = append(labels, label.GetName())
		}
		names = append(names, fmt.Sprintf("%s{%s} %s", name, strings.Join(sorted(labels), ","), family.GetType()))
	}
	return names
}

// Keys returns the paths of all keys in a YAML document, such as groups[].name.
func Keys(t testing.TB, text []byte) (paths []string) {
	t.Helper()
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, child := range value {
				paths = append(paths, strings.TrimPrefix(path+"."+key, "."))
				walk(path+"."+key, child)
			}
		case []any:
			for _, child := range value {
				walk(path+"[]", child)
			}
		}
	}
	var document any
	Must(t, yaml.Unmarshal(text, &document))
	walk("", document)
	return sorted(paths)
}

// JSON encodes a value for a sample.
func JSON(t testing.TB, value any) []byte {
	t.Helper()
	text, err := json.MarshalIndent(value, "", " ")
	Must(t, err)
	return append(text, '\n')
}

// Parse decodes JSON. Numbers in untyped values keep their precision.
func Parse[T any](t testing.TB, text []byte) (value T) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return value
}

// Equal checks that what the current code has made of a sample is what its release made of it. It compares the values
// as JSON, so either may be a [json.RawMessage].
func Equal(t testing.TB, what string, released, now any) {
	t.Helper()
	if diff := cmp.Diff(Parse[any](t, JSON(t, released)), Parse[any](t, JSON(t, now))); diff != "" {
		t.Errorf("%s has changed, but what a release wrote must keep its meaning; correct the code (-released +now):\n%s", what, diff)
	}
}
