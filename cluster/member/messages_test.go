package member

import (
	"encoding"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/health"
	"vipd/cluster/leader"
	"vipd/cluster/membership"
	"vipd/cluster/mesh"
	"vipd/cluster/promise"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

var keepRelease = flag.String("keep", "", "a version: keep the form of its messages, in testdata")

// messages are what nodes of several versions, and programs that read `vipctl -o json`, have to understand. A method stands for its
// parameter and its result.
var messages = map[string]any{
	"datagram/ask": promise.RenewMessage{}, "datagram/answer": promise.RenewResponse{}, "datagram/voters": promise.SendVoters{},
	"datagram/report": promise.ReportMessage{}, "report": health.Report{}, "gossip": mesh.MemberMeta{},

	"join": (*membership.Admitter).Admit, "presence": (*membership.Verifier).Answer, "secret": (*leader.Rotator).Receive,
	"standing": membership.RecoveryStatus{}, "token": membership.TokenRequest{}, "token/answer": membership.TokenResponse{}, "snapshot": state.State{},

	"vipctl/status": api.Status{}, "vipctl/why": api.GroupStatus{}, "vipctl/health": api.Health{}, "vipctl/events": api.EventsResult{},
	"vipctl/checks": api.CheckList{}, "vipctl/simulate": api.SimulateResult{}, "vipctl/bond": api.Bonds{}, "vipctl/get": spec.Spec{},
	"vipctl/backup": spec.Backup{}, "vipctl/voters": api.VotersResult{}, "vipctl/token list": api.TokenList{},
}

// Messages may get new fields. Those that a release has stay as they are: receivers ignore what they do not know, and would take what
// is missing for zero.
func TestMessagesOfFormerReleases(t *testing.T) {
	var now []string
	for name, message := range messages {
		// Datagrams have their fields in order, without names.
		f := form{ordered: strings.HasPrefix(name, "datagram/")}
		f.add(reflect.TypeOf(message), name, nil)
		now = append(now, f.lines...)
	}
	slices.Sort(now)
	if *keepRelease != "" {
		if err := os.WriteFile("testdata/messages-"+*keepRelease+".txt", []byte(strings.Join(now, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/messages-*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no release: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(string(text), "\n") {
			if _, found := slices.BinarySearch(now, line); !found {
				t.Errorf("%s has %q, and messages do not any more. Keep it; or, if that version is not released yet, run `make keep VERSION=...`", file, line)
			}
		}
	}
}

// form has a line for each field at any depth, with its kind.
type form struct {
	ordered bool
	lines   []string
}

func (f *form) add(t reflect.Type, name string, within []reflect.Type) {
	switch {
	case t.Kind() == reflect.Func: // of receiver, context and message
		f.add(t.In(2), name, within)
		f.add(t.Out(0), name+"/answer", within)
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		f.lines = append(f.lines, name+" text")
	case t.Kind() == reflect.Pointer:
		f.add(t.Elem(), name, within)
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		f.add(t.Elem(), name+"[]", within)
	case t.Kind() == reflect.Map:
		f.add(t.Elem(), name+"{}", within)
	case reflect.New(t).Elem().CanConvert(reflect.TypeFor[float64]()):
		f.lines = append(f.lines, name+" number")
	case t.Kind() != reflect.Struct:
		f.lines = append(f.lines, name+" "+t.Kind().String())
	case !slices.Contains(within, t):
		for i := range t.NumField() {
			f.field(t.Field(i), i, name, append(within[:len(within):len(within)], t))
		}
	}
}

func (f *form) field(field reflect.StructField, i int, name string, within []reflect.Type) {
	tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	switch {
	case !field.IsExported() || tag == "-":
	case f.ordered:
		f.add(field.Type, fmt.Sprintf("%s.%d", name, i), within)
	case field.Anonymous && tag == "":
		f.add(field.Type, name, within)
	case tag == "":
		f.add(field.Type, name+"."+field.Name, within)
	default:
		f.add(field.Type, name+"."+tag, within)
	}
}
