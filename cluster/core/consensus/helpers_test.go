package consensus

import (
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"vipd/cluster/core/state"
)

// timeout is generous enough for a loaded machine.
const timeout = 30 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

func diff[T any](t fataler, what string, want, got T) {
	t.Helper()
	if d := cmp.Diff(want, got); d != "" {
		t.Fatalf("%s (-want +got):\n%s", what, d)
	}
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func initCommand(name string) state.Command {
	return state.Command{Init: &state.Init{Cluster: "test", Profile: state.LAN, Node: nodeNamed(name)}}
}

func joinCommand(name string) state.Command {
	return state.Command{Join: &state.Join{Node: nodeNamed(name)}}
}

func startedCommand(name string) state.Command {
	return state.Command{
		Started: &state.Started{Process: state.Process{Node: name, Incarnation: "r-" + name}, DataDirID: "i-" + name},
	}
}

func nodeNamed(name string) state.Node {
	return state.Node{Name: name, DataDirID: "i-" + name, Gossip: name + ":1", Address: name + ":2"}
}

func encode(t fataler, cmd state.Command) []byte {
	data, err := cmd.Encode()
	if err != nil {
		t.Fatalf("encode: %v", err)
	}
	return data
}
