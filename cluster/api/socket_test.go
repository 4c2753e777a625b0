package api

import (
	"context"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"vipd/e2e/need"
	"vipd/e2e/poll"
)

// Connections that send nothing, or an incomplete request, are closed after a while.
func TestIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	socket, _ := serve(t, handlersWith(func(_ context.Context, r MoveRequest, _ Progress) (GroupStatus, error) {
		return GroupStatus{Name: r.Group}, nil
	}))
	var slow []net.Conn
	for i := range 3 {
		c, err := net.Dial("unix", socket)
		check(t, err)
		defer c.Close()
		text := []string{"", "POST /v1/move HT", "POST /v1/move HTTP/1.1\r\nHost: vipd\r\nContent-Length: 99\r\n\r\n{"}[i%3]
		_, err = io.WriteString(c, text)
		check(t, err)
		slow = append(slow, c)
	}
	for i, conn := range slow {
		check(t, conn.SetReadDeadline(time.Now().Add(testTimeout)))
		body, err := io.ReadAll(conn)
		check(t, err)
		if i == 2 && !strings.Contains(string(body), "read request") {
			t.Errorf("response to an incomplete request: %q", body)
		}
	}
}

// Handling a request may take longer than the time limit for sending it.
func TestSlowHandlerIsNotInterrupted(t *testing.T) {
	need.Time(t)
	t.Parallel()
	socket, _ := serve(t, handlersWith(func(ctx context.Context, _ MoveRequest, progress Progress) (GroupStatus, error) {
		select {
		case <-time.After(requestTimeout + time.Second):
			progress("done")
			return GroupStatus{Name: "web"}, nil
		case <-ctx.Done():
			return GroupStatus{}, context.Cause(ctx)
		}
	}))
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout+testTimeout)
	defer cancel()
	_, err := Call(ctx, NewClient(socket, func(string) {}), MoveRequest{})
	check(t, err)
}

// pause is an empty reader that delays the rest of a request.
type pause time.Duration

func (p pause) Read([]byte) (int, error) {
	time.Sleep(time.Duration(p))
	return 0, io.EOF
}

// The timeout applies to each MiB, because a busy host may send a large request slowly.
func TestLongUploadOfLargeRequest(t *testing.T) {
	need.Time(t)
	t.Parallel()
	socket, _ := serve(t, handlersWith(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		return GroupStatus{Name: "web"}, nil
	}))
	var parts []io.Reader
	for range 3 {
		parts = append(parts, strings.NewReader(strings.Repeat(" ", 1<<20)), pause(requestTimeout/2))
	}
	parts = append(parts, strings.NewReader(`{"group":"web"}`))
	_, body := post(t, socket, "move", io.MultiReader(parts...))
	if !strings.Contains(body, `"web"`) {
		t.Errorf("got response %q", body)
	}
}

// Simulations run one at a time, each until its caller disconnects. They do not block queries.
func TestOneSimulationAtATime(t *testing.T) {
	t.Parallel()
	var simulating atomic.Int32
	h := handlersWith(func(ctx context.Context, _ SimulateRequest, _ Progress) (SimulateResult, error) {
		simulating.Add(1)
		defer simulating.Add(-1)
		<-ctx.Done()
		return SimulateResult{}, ctx.Err()
	})
	Handle(h, func(context.Context, StatusRequest, Progress) (Status, error) { return Status{}, nil })
	socket, _ := serve(t, h)
	client := NewClient(socket, func(string) {})
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	for range 3 {
		go func() { _, _ = Call(ctx, client, SimulateRequest{}) }()
	}
	poll.Until(t, "a simulation runs", func() bool { return simulating.Load() > 0 })
	for range 100 {
		_, err := Call(testContext(t), client, StatusRequest{})
		check(t, err)
		if n := simulating.Load(); n != 1 {
			t.Fatalf("%d simulations run concurrently", n)
		}
	}
	disconnect()
	poll.Until(t, "simulations end with their callers", func() bool { return simulating.Load() == 0 })
}

// A load balancer considers a host dead if the response is late, so health requests do not queue behind other queries.
func TestHealthDoesNotWaitForOtherReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := handlersWith(func(ctx context.Context, _ MetricsRequest, _ Progress) (Metrics, error) {
			<-ctx.Done()
			return Metrics{}, ctx.Err()
		})
		Handle(h, func(context.Context, HealthRequest, Progress) (Health, error) { return Health{}, nil })
		s := newServer(t.Context(), h, Access{}, nil)
		send := func(verb string, timeout time.Duration) error {
			ctx := context.WithValue(t.Context(), callerKey{}, Caller{UID: otherUser})
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			request := httptest.NewRequestWithContext(ctx, "POST", "/", strings.NewReader("{}"))
			_, err := s.handle(&response{w: httptest.NewRecorder()}, request, verb)
			return err
		}
		for range maxQueries {
			go func() { _ = send("metrics", time.Minute) }()
		}
		synctest.Wait()
		check(t, send("health", time.Second))
	})
}

// countingReader counts how many request bodies the server has started to read.
type countingReader struct {
	io.Reader
	start func()
}

func (r countingReader) Read(b []byte) (int, error) {
	r.start()
	return r.Reader.Read(b)
}

// A read-only user cannot make the daemon buffer a large request on each connection. Small requests do not wait.
func TestLargeReadOnlyRequestsAreReadOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := handlersWith(func(ctx context.Context, _ ApplyRequest, _ Progress) (ApplyResult, error) {
			<-ctx.Done()
			return ApplyResult{}, ctx.Err()
		})
		Handle(h, func(context.Context, StatusRequest, Progress) (Status, error) { return Status{}, nil })
		s := newServer(t.Context(), h, Access{}, nil)
		ctx := context.WithValue(t.Context(), callerKey{}, Caller{UID: otherUser})
		send := func(verb string, body io.Reader) error {
			request := httptest.NewRequestWithContext(ctx, "POST", "/", body)
			_, err := s.handle(&response{w: httptest.NewRecorder()}, request, verb)
			return err
		}
		var buffered atomic.Int32
		for range 10 {
			body := countingReader{strings.NewReader(`{"dry_run":true}`), sync.OnceFunc(func() { buffered.Add(1) })}
			go func() { _ = send("apply", body) }() // The length of the body is unknown, so it counts as large.
		}
		synctest.Wait()
		diff(t, "buffered requests", int32(1), buffered.Load())
		check(t, send("status", strings.NewReader("{}")))
	})
}
