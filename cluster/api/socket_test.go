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
)

// Connections that send nothing, or an incomplete request, are closed after a while.
func TestSilentCallersAreClosed(t *testing.T) {
	t.Parallel()
	socket, _ := serve(t, by(func(_ context.Context, r MoveRequest, _ Progress) (GroupStatus, error) {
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
		check(t, conn.SetReadDeadline(time.Now().Add(limit)))
		answer, err := io.ReadAll(conn)
		check(t, err)
		if i == 2 && !strings.Contains(string(answer), "read request") {
			t.Errorf("whose request did not come was answered %q", answer)
		}
	}
}

// Handling a request may take longer than the time limit for sending it.
func TestSlowCallIsNotCutOff(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it takes as long as a request may")
	}
	socket, _ := serve(t, by(func(ctx context.Context, _ MoveRequest, progress Progress) (GroupStatus, error) {
		select {
		case <-time.After(requestTimeout + time.Second):
			progress("done")
			return GroupStatus{Name: "web"}, nil
		case <-ctx.Done():
			return GroupStatus{}, context.Cause(ctx)
		}
	}))
	ctx, end := context.WithTimeout(t.Context(), requestTimeout+limit)
	defer end()
	_, err := Call(ctx, NewClient(socket, func(string) {}), MoveRequest{})
	check(t, err)
}

// pause is a part of a request in which the client has to wait.
type pause time.Duration

func (p pause) Read([]byte) (int, error) {
	time.Sleep(time.Duration(p))
	return 0, io.EOF
}

// A large request comes slowly from a busy host.
func TestLargeRequestMayTakeLonger(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it takes longer than a request may")
	}
	socket, _ := serve(t, by(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		return GroupStatus{Name: "web"}, nil
	}))
	wait, part := pause(requestTimeout/2), strings.Repeat(" ", 1<<20)
	_, answer := post(t, socket, "move", io.MultiReader(strings.NewReader(part), wait, strings.NewReader(part), wait, strings.NewReader(part), wait, strings.NewReader(`{"group":"web"}`)))
	if !strings.Contains(answer, `"web"`) {
		t.Errorf("answered %q", answer)
	}
}

// Simulations run one at a time, each until its caller disconnects. They do not block queries.
func TestOneSimulationAtATime(t *testing.T) {
	t.Parallel()
	var simulating atomic.Int32
	h := by(func(ctx context.Context, _ SimulateRequest, _ Progress) (SimulateResult, error) {
		simulating.Add(1)
		defer simulating.Add(-1)
		<-ctx.Done()
		return SimulateResult{}, ctx.Err()
	})
	Handle(h, func(context.Context, StatusRequest, Progress) (Status, error) { return Status{}, nil })
	socket, _ := serve(t, h)
	client := NewClient(socket, func(string) {})
	asking, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	for range 3 {
		go func() { _, _ = Call(asking, client, SimulateRequest{}) }()
	}
	eventually(t, "it simulates", func() bool { return simulating.Load() > 0 })
	for range 100 {
		_, err := Call(bounded(t), client, StatusRequest{})
		check(t, err)
		if n := simulating.Load(); n != 1 {
			t.Fatalf("it works on %d simulations at once", n)
		}
	}
	hangUp()
	eventually(t, "simulations end with their callers", func() bool { return simulating.Load() == 0 })
}

// A load balancer takes a host for dead if the answer is late. It does not wait for others who read.
func TestHealthDoesNotWaitForOtherReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := by(func(ctx context.Context, _ MetricsRequest, _ Progress) (Metrics, error) {
			<-ctx.Done()
			return Metrics{}, ctx.Err()
		})
		Handle(h, func(context.Context, HealthRequest, Progress) (Health, error) { return Health{}, nil })
		s := newServer(t.Context(), h, Access{}, nil)
		ask := func(verb string, limit time.Duration) error {
			ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), callerKey{}, Caller{UID: stranger}), limit)
			defer cancel()
			_, err := s.handle(&response{w: httptest.NewRecorder()}, httptest.NewRequestWithContext(ctx, "POST", "/", strings.NewReader("{}")), verb)
			return err
		}
		for range maxQueries {
			go func() { _ = ask("metrics", time.Minute) }()
		}
		synctest.Wait()
		check(t, ask("health", time.Second))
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
		h := by(func(ctx context.Context, _ ApplyRequest, _ Progress) (ApplyResult, error) {
			<-ctx.Done()
			return ApplyResult{}, ctx.Err()
		})
		Handle(h, func(context.Context, StatusRequest, Progress) (Status, error) { return Status{}, nil })
		s := newServer(t.Context(), h, Access{}, nil)
		ctx := context.WithValue(t.Context(), callerKey{}, Caller{UID: stranger})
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
