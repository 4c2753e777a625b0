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

// testTimeout is the time that a loaded machine may need for something that usually takes milliseconds.
const testTimeout = 20 * time.Second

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

// handlersWith returns handlers for a single type of request.
func handlersWith[In Request[Out], Out any](do func(context.Context, In, Progress) (Out, error)) Handlers {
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

// serveAt serves until the test ends or stop is called. cancel begins the shutdown, but does not wait for it.
func serveAt(t testing.TB, l net.Listener, h Handlers, access Access) (cancel, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- Serve(ctx, l, h, access, slog.New(slog.DiscardHandler)) }()
	stop = sync.OnceFunc(func() {
		cancel()
		check(t, <-served)
	})
	t.Cleanup(stop)
	return cancel, stop
}

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func TestProgressThenResult(t *testing.T) {
	socket, _ := serve(t, handlersWith(func(_ context.Context, r MoveRequest, progress Progress) (GroupStatus, error) {
		progress("first")
		progress("then")
		return GroupStatus{Name: r.Group, Holder: r.Node, Generation: 7}, nil
	}))
	var received []string
	client := NewClient(socket, func(text string) { received = append(received, text) })
	got, err := Call(testContext(t), client, MoveRequest{Group: "web", Node: "b"})
	check(t, err)
	diff(t, "result", GroupStatus{Name: "web", Holder: "b", Generation: 7}, got)
	diff(t, "progress", []string{"first", "then"}, received)
}

// Progress messages must arrive before the result.
func TestProgressIsNotBuffered(t *testing.T) {
	received := make(chan string, 1)
	socket, _ := serve(t, handlersWith(func(ctx context.Context, _ MoveRequest, progress Progress) (GroupStatus, error) {
		progress("working")
		select {
		case <-received:
			return GroupStatus{Name: "web"}, nil
		case <-ctx.Done():
			return GroupStatus{}, ctx.Err()
		}
	}))
	_, err := Call(testContext(t), NewClient(socket, func(text string) { received <- text }), MoveRequest{})
	check(t, err)
}

func TestHandlerError(t *testing.T) {
	socket, _ := serve(t, handlersWith(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		return GroupStatus{}, errors.New("b cannot hold web: it is drained")
	}))
	_, err := Call(testContext(t), NewClient(socket, func(string) {}), MoveRequest{})
	var requestErr *RequestError
	if !errors.As(err, &requestErr) || requestErr.Text != "b cannot hold web: it is drained" {
		t.Fatalf("got error %v", err)
	}
	if errors.Is(err, ErrUnreachable) {
		t.Fatal("the handler's error was reported as ErrUnreachable")
	}
}

func TestUnreachable(t *testing.T) {
	client := NewClient(filepath.Join(t.TempDir(), "none.sock"), func(string) {})
	if _, err := Call(testContext(t), client, StatusRequest{}); !errors.Is(err, ErrUnreachable) {
		t.Fatalf("got error %v, want ErrUnreachable", err)
	}
}

func TestCancellationEndsTheHandler(t *testing.T) {
	started, ended := make(chan struct{}), make(chan struct{})
	socket, _ := serve(t, handlersWith(func(ctx context.Context, _ MoveRequest, _ Progress) (GroupStatus, error) {
		defer close(ended)
		close(started)
		<-ctx.Done()
		return GroupStatus{}, ctx.Err()
	}))
	cause := errors.New("interrupted")
	ctx, cancel := context.WithCancelCause(testContext(t))
	go func() {
		<-started
		cancel(cause)
	}()
	if _, err := Call(ctx, NewClient(socket, func(string) {}), MoveRequest{}); !errors.Is(err, cause) {
		t.Fatalf("got error %v, want the context's cause", err)
	}
	select {
	case <-ended:
	case <-time.After(testTimeout):
		t.Fatal("the handler keeps running after the client has disconnected")
	}
}

func TestDaemonExitsBeforeTheResult(t *testing.T) {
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
	var received []string
	client := NewClient(l.Addr().String(), func(text string) { received = append(received, text) })
	_, err = Call(testContext(t), client, MoveRequest{})
	if !errors.Is(err, ErrUnreachable) {
		t.Fatalf("got error %v, want ErrUnreachable", err)
	}
	diff(t, "progress", []string{"working"}, received)
	<-served
	check(t, l.Close())
}

// When a daemon stops, active requests have some time to finish, but not forever.
func TestShutdownEndsActiveRequests(t *testing.T) {
	started := make(chan struct{})
	socket, stop := serve(t, handlersWith(func(ctx context.Context, _ MoveRequest, _ Progress) (GroupStatus, error) {
		close(started)
		<-ctx.Done()
		return GroupStatus{}, ctx.Err()
	}))
	result := make(chan error, 1)
	go func() {
		_, err := Call(testContext(t), NewClient(socket, func(string) {}), MoveRequest{})
		result <- err
	}()
	<-started
	stop()
	if err := <-result; err == nil {
		t.Fatal("an aborted request was reported as successful")
	}
}

func TestSocketBelongsToUserAndGroup(t *testing.T) {
	socket, _ := serve(t, Handlers{})
	info, err := os.Stat(socket)
	check(t, err)
	diff(t, "mode", os.FileMode(0o660), info.Mode().Perm())
}

func TestSocketInUseIsNotReplaced(t *testing.T) {
	socket, _ := serve(t, handlersWith(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		return GroupStatus{Name: "first"}, nil
	}))
	if l, err := Listen(socket, Access{}); err == nil {
		l.Close()
		t.Fatal("Listen replaced the socket of a running daemon")
	} else if !strings.Contains(err.Error(), "another daemon is using it") {
		t.Fatalf("got error %v", err)
	}
	got, err := Call(testContext(t), NewClient(socket, func(string) {}), MoveRequest{})
	check(t, err)
	diff(t, "responding daemon", "first", got.Name)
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

// Metrics arrive unchanged, whatever their size.
func TestMetricsAreText(t *testing.T) {
	want := strings.Repeat("vipd_group_active{group=\"web\"} 1\n", 5000)
	socket, _ := serve(t, handlersWith(func(context.Context, MetricsRequest, Progress) (Metrics, error) {
		return Metrics{Text: []byte(want)}, nil
	}))
	got, err := Call(testContext(t), NewClient(socket, func(string) {}), MetricsRequest{})
	check(t, err)
	diff(t, "text", want, string(got.Text))
}
