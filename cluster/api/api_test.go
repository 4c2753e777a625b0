package api

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
)

// limit is the time that a loaded machine may need for something that usually takes milliseconds.
const limit = 20 * time.Second

func TestMain(m *testing.M) {
	if socket := os.Getenv(peerSocket); socket != "" {
		os.Exit(actAsPeer(socket))
	}
	goleak.VerifyTestMain(m)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func diff[T any](t testing.TB, what string, want, got T) {
	t.Helper()
	if d := cmp.Diff(want, got); d != "" {
		t.Fatalf("%s (-want +got):\n%s", what, d)
	}
}

// by is a daemon that answers only one kind of request.
func by[In Request[Out], Out any](do func(context.Context, In, Progress) (Out, error)) Handlers {
	h := Handlers{}
	Handle(h, do)
	return h
}

// serve serves a daemon at a new socket until the test ends or stop is called.
func serve(t testing.TB, h Handlers) (socket string, stop func()) {
	t.Helper()
	socket = filepath.Join(t.TempDir(), "run", "vipd.sock")
	l, err := Listen(socket, Access{})
	check(t, err)
	_, stop = serveAt(t, l, h, Access{})
	return socket, stop
}

// serveAt serves until the test ends or stop is called. end starts to stop, but does not wait.
func serveAt(t testing.TB, l net.Listener, h Handlers, access Access) (end, stop func()) {
	t.Helper()
	ctx, end := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- Serve(ctx, l, h, access, slog.New(slog.DiscardHandler)) }()
	stop = sync.OnceFunc(func() {
		end()
		check(t, <-served)
	})
	t.Cleanup(stop)
	return end, stop
}

// eventually waits until a condition is true.
func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for late := time.After(limit); !holds(); {
		select {
		case <-tick.C:
		case <-late:
			t.Fatalf("waited %v until %s", limit, what)
		}
	}
}

func bounded(t testing.TB) context.Context {
	ctx, end := context.WithTimeout(context.Background(), limit)
	t.Cleanup(end)
	return ctx
}

func TestProgressThenResult(t *testing.T) {
	socket, _ := serve(t, by(func(_ context.Context, r MoveRequest, progress Progress) (GroupStatus, error) {
		progress("first")
		progress("then")
		return GroupStatus{Name: r.Group, Holder: r.Node, Generation: 7}, nil
	}))
	var heard []string
	got, err := Call(bounded(t), NewClient(socket, func(text string) { heard = append(heard, text) }), MoveRequest{Group: "web", Node: "b"})
	check(t, err)
	diff(t, "result", GroupStatus{Name: "web", Holder: "b", Generation: 7}, got)
	diff(t, "progress", []string{"first", "then"}, heard)
}

// Progress messages must arrive before the result.
func TestProgressArrivesAtOnce(t *testing.T) {
	heard := make(chan string, 1)
	socket, _ := serve(t, by(func(ctx context.Context, _ MoveRequest, progress Progress) (GroupStatus, error) {
		progress("working")
		select {
		case <-heard:
			return GroupStatus{Name: "web"}, nil
		case <-ctx.Done():
			return GroupStatus{}, ctx.Err()
		}
	}))
	_, err := Call(bounded(t), NewClient(socket, func(text string) { heard <- text }), MoveRequest{})
	check(t, err)
}

func TestRefused(t *testing.T) {
	socket, _ := serve(t, by(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		return GroupStatus{}, errors.New("b cannot hold web: it is drained")
	}))
	_, err := Call(bounded(t), NewClient(socket, func(string) {}), MoveRequest{})
	var refused *RequestError
	if !errors.As(err, &refused) || refused.Text != "b cannot hold web: it is drained" {
		t.Fatalf("refused with %v", err)
	}
	if errors.Is(err, ErrUnreachable) {
		t.Fatal("an answer counts as none")
	}
}

func TestUnreachable(t *testing.T) {
	client := NewClient(filepath.Join(t.TempDir(), "none.sock"), func(string) {})
	if _, err := Call(bounded(t), client, StatusRequest{}); !errors.Is(err, ErrUnreachable) {
		t.Fatalf("status of nobody: %v", err)
	}
}

func TestCallerStopsWaiting(t *testing.T) {
	started, ended := make(chan struct{}), make(chan struct{})
	socket, _ := serve(t, by(func(ctx context.Context, _ MoveRequest, _ Progress) (GroupStatus, error) {
		defer close(ended)
		close(started)
		<-ctx.Done()
		return GroupStatus{}, ctx.Err()
	}))
	cause := errors.New("interrupted")
	ctx, end := context.WithCancelCause(bounded(t))
	go func() {
		<-started
		end(cause)
	}()
	if _, err := Call(ctx, NewClient(socket, func(string) {}), MoveRequest{}); !errors.Is(err, cause) {
		t.Fatalf("interrupted with %v", err)
	}
	select {
	case <-ended:
	case <-time.After(limit):
		t.Fatal("the daemon goes on for nobody")
	}
}

func TestDaemonGoesAwayBeforeItAnswers(t *testing.T) {
	l, err := Listen(filepath.Join(t.TempDir(), "vipd.sock"), Access{})
	check(t, err)
	served := make(chan struct{})
	go func() {
		defer close(served)
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		buffer := make([]byte, 4096)
		if _, err := conn.Read(buffer); err == nil {
			io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n{\"progress\":\"working\"}\n")
		}
	}()
	var heard []string
	_, err = Call(bounded(t), NewClient(l.Addr().String(), func(text string) { heard = append(heard, text) }), MoveRequest{})
	if !errors.Is(err, ErrUnreachable) {
		t.Fatalf("daemon went away: %v", err)
	}
	diff(t, "progress", []string{"working"}, heard)
	<-served
	check(t, l.Close())
}

// When a daemon stops, active requests have some time to finish, but not forever.
func TestStopEndsWhatIsUnderWay(t *testing.T) {
	started := make(chan struct{})
	socket, stop := serve(t, by(func(ctx context.Context, _ MoveRequest, _ Progress) (GroupStatus, error) {
		close(started)
		<-ctx.Done()
		return GroupStatus{}, ctx.Err()
	}))
	answered := make(chan error, 1)
	go func() {
		_, err := Call(bounded(t), NewClient(socket, func(string) {}), MoveRequest{})
		answered <- err
	}()
	<-started
	stop()
	if err := <-answered; err == nil {
		t.Fatal("a move that was cut off counts as done")
	}
}

func TestSocketBelongsToUserAndGroup(t *testing.T) {
	socket, _ := serve(t, Handlers{})
	info, err := os.Stat(socket)
	check(t, err)
	diff(t, "mode", os.FileMode(0o660), info.Mode().Perm())
}

func TestSecondDaemonAtOneSocket(t *testing.T) {
	socket, _ := serve(t, by(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		return GroupStatus{Name: "first"}, nil
	}))
	if l, err := Listen(socket, Access{}); err == nil {
		l.Close()
		t.Fatal("two daemons at one socket")
	} else if !strings.Contains(err.Error(), "another daemon is using it") {
		t.Fatalf("refused with %v", err)
	}
	got, err := Call(bounded(t), NewClient(socket, func(string) {}), MoveRequest{})
	check(t, err)
	diff(t, "who answers", "first", got.Name)
}

func TestSocketOfAKilledDaemonIsReplaced(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "vipd.sock")
	old, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	check(t, err)
	old.SetUnlinkOnClose(false)
	check(t, old.Close())
	if _, err := os.Stat(socket); err != nil {
		t.Fatalf("the test left no socket: %v", err)
	}
	l, err := Listen(socket, Access{})
	check(t, err)
	check(t, l.Close())
}

// Metrics arrive as they are, however long they are.
func TestMetricsAreText(t *testing.T) {
	want := strings.Repeat("vipd_group_active{group=\"web\"} 1\n", 5000)
	socket, _ := serve(t, by(func(context.Context, MetricsRequest, Progress) (Metrics, error) {
		return Metrics{Text: []byte(want)}, nil
	}))
	got, err := Call(bounded(t), NewClient(socket, func(string) {}), MetricsRequest{})
	check(t, err)
	diff(t, "text", want, string(got.Text))
}
