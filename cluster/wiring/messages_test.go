package wiring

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
	"vipd/cluster/control/health"
	"vipd/cluster/control/tickle"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/rotation"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/storage"
)

var keepRelease = flag.String("keep", "", "save the current message schemas in testdata under this `version`")

// messages are the types that must stay compatible between versions: those that nodes exchange, what a daemon leaves to its
// successor in a restart-hold, and the JSON output of vipctl. A method stands for its request and its response.
var messages = map[string]any{
	"datagram/renew":          promise.RenewMessage{},
	"datagram/renew/response": promise.RenewResponse{},
	"datagram/voters":         promise.SendVoters{},
	"datagram/report":         promise.ReportMessage{},
	"datagram/progress":       promise.ProgressMessage{},
	"progress":                progress.Progress{},
	"report":                  health.Report{},
	"gossip":                  mesh.MemberMeta{},

	"join":            (*membership.Admitter).Admit,
	"membership":      (*membership.Verifier).HandleQuery,
	"secret":          (*rotation.Rotator).Receive,
	"rotate":          (*rotation.Rotator).Begin,
	"abort-rotation":  (*rotation.Rotator).Abort,
	"propose":         (*proposer.Proposer).Receive,
	"preflight":       (*Member).Preflight,
	"drill-hooks":     (*Member).drillHooks,
	"log-state":       membership.LogState{},
	"new":             membership.DiscoveryResponse{},
	"routers":         (*Member).routers,
	"connections":     (*tickle.Tickler).Receive,
	"recovery-status": membership.RecoveryStatus{},
	"token":           membership.TokenRequest{},
	"token/response":  membership.TokenResponse{},
	"snapshot":        state.State{},

	"hold":          storage.RestartHold{},
	"hold/promises": promise.ClientState{},

	"vipctl/status":     api.Status{},
	"vipctl/why":        api.GroupStatus{},
	"vipctl/health":     api.Health{},
	"vipctl/events":     api.EventList{},
	"vipctl/checks":     api.CheckList{},
	"vipctl/simulate":   api.SimulateResult{},
	"vipctl/bond":       api.Bonds{},
	"vipctl/get":        spec.Spec{},
	"vipctl/backup":     spec.Backup{},
	"vipctl/voters":     api.VotersResult{},
	"vipctl/token list": api.TokenList{},
}

// Messages may gain fields, but must keep those of every release: a receiver ignores unknown fields, and would read a
// missing one as zero.
func TestMessagesOfFormerReleases(t *testing.T) {
	var now []string
	for name, message := range messages {
		// Datagrams encode their fields by position, not by name.
		f := schema{ordered: strings.HasPrefix(name, "datagram/")}
		f.add(reflect.TypeOf(message), name, nil)
		now = append(now, f.lines...)
	}
	slices.Sort(now)
	if *keepRelease != "" {
		err := os.WriteFile("testdata/messages-"+*keepRelease+".txt", []byte(strings.Join(now, "\n")), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/messages-*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no saved schemas: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(string(text), "\n") {
			if _, found := slices.BinarySearch(now, line); !found {
				t.Errorf("the field %q of %s is gone; restore it or, if that version is unreleased, "+
					"run `make keep VERSION=...`", line, file)
			}
		}
	}
}

// schema describes a type with one line for each field at any depth, giving its path and its kind.
type schema struct {
	ordered bool
	lines   []string
}

// add describes t under the given path. within lists the enclosing structs, to stop at recursive types.
func (f *schema) add(t reflect.Type, name string, within []reflect.Type) {
	switch {
	case t.Kind() == reflect.Func: // The parameters are the receiver, the context and the request.
		f.add(t.In(2), name, within)
		f.add(t.Out(0), name+"/response", within)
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

func (f *schema) field(field reflect.StructField, i int, name string, within []reflect.Type) {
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
