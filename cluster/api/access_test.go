package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/e2e/need"
)

// peerSocket makes this test binary act as another user's program that uses the given socket.
const peerSocket = "VIPD_TEST_PEER_SOCKET"

// actAsPeer sends a query and a command, and prints the results.
func actAsPeer(socket string) int {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	client := NewClient(socket, func(string) {})
	report := func(what string, err error) {
		text := "done"
		var requestErr *RequestError
		switch {
		case errors.As(err, &requestErr):
			text = "refused: " + requestErr.Text
		case errors.Is(err, os.ErrPermission):
			text = "permission denied"
		case err != nil:
			text = "error: " + err.Error()
		}
		fmt.Printf("%s: %s\n", what, text)
	}
	served, err := Call(ctx, client, SpecRequest{})
	report("spec", err)
	if err != nil {
		return 0
	}
	fmt.Println("password:", served.Groups[0].VRRP.AuthPass)
	_, err = Call(ctx, client, EventsRequest{Each: func(*state.Event, bool) error { return nil }})
	report("events", err)
	_, err = Call(ctx, client, ApplyRequest{DryRun: true})
	report("apply --dry-run", err)
	_, err = Call(ctx, client, ApplyRequest{})
	report("apply", err)
	_, err = Call(ctx, client, ProfileRequest{})
	report("profile", err)
	_, err = Call(ctx, client, TokenRequest{})
	report("token", err)
	_, err = Call(ctx, client, MoveRequest{})
	report("move", err)
	_, err = Call(ctx, client, DrillRequest{})
	report("drill", err)
	return 0
}

// recordingHandlers handles several types of request, and sends the user of each command to callers.
func recordingHandlers(callers chan string) Handlers {
	record := func(ctx context.Context) {
		c, _ := CallerOf(ctx)
		callers <- fmt.Sprintf("%d %s", c.UID, c.Name())
	}
	h := Handlers{}
	Handle(h, func(context.Context, SpecRequest, Progress) (spec.Spec, error) {
		return spec.Spec{Groups: []state.Group{{Name: "web", VRRP: &state.VRRP{AuthPass: "secret"}}}}, nil
	})
	Handle(h, func(context.Context, EventsRequest, Progress) (EventsResult, error) { return EventsResult{}, nil })
	Handle(h, func(ctx context.Context, r ApplyRequest, _ Progress) (ApplyResult, error) {
		if !r.DryRun {
			record(ctx)
		}
		return ApplyResult{}, nil
	})
	Handle(h, func(context.Context, ProfileRequest, Progress) (state.Profile, error) { return state.Profile{}, nil })
	Handle(h, func(ctx context.Context, _ TokenRequest, _ Progress) (TokenText, error) {
		record(ctx)
		return TokenText{}, nil
	})
	Handle(h, func(ctx context.Context, _ MoveRequest, _ Progress) (GroupStatus, error) {
		record(ctx)
		return GroupStatus{}, nil
	})
	Handle(h, func(context.Context, DrillRequest, Progress) (DrillResult, error) { return DrillResult{}, nil })
	return h
}

// asPeer runs this test binary as another user that uses the socket.
func asPeer(t *testing.T, socket string, who *syscall.Credential) string {
	t.Helper()
	self, err := os.Executable()
	check(t, err)
	from, err := os.Open(self)
	check(t, err)
	defer from.Close()
	binary := filepath.Join(filepath.Dir(socket), "peer") // Only root can reach the original.
	to, err := os.OpenFile(binary, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o755)
	check(t, err)
	_, err = io.Copy(to, from)
	check(t, errors.Join(err, to.Close()))
	cmd := exec.CommandContext(testContext(t), binary)
	cmd.Env = []string{peerSocket + "=" + socket}
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: who}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("peer: %v\n%s%s", err, out, &stderr)
	}
	return string(out)
}

// serveToAllUsers serves a socket in a directory that every user can enter.
func serveToAllUsers(t *testing.T, access Access) (socket string, callers chan string) {
	t.Helper()
	need.Root(t)
	dir, err := os.MkdirTemp("/tmp", "vipd-api")
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	check(t, os.Chmod(dir, 0o755))
	socket = filepath.Join(dir, "vipd.sock")
	l, err := Listen(socket, access)
	check(t, err)
	callers = make(chan string, 16)
	serveAt(t, l, recordingHandlers(callers), access)
	return socket, callers
}

const otherUser = 54321 // a user ID without a name

func TestWhoMayCommand(t *testing.T) {
	const readOnly = "spec: done\npassword: (not shown)\nevents: done\napply --dry-run: done\n" +
		"apply: %[1]s\nprofile: done\ntoken: %[1]s\nmove: %[1]s\ndrill: %[1]s\n"
	const fullAccess = "spec: done\npassword: secret\nevents: done\napply --dry-run: done\n" +
		"apply: done\nprofile: done\ntoken: done\nmove: done\ndrill: done\n"
	const refusal = "refused: 54321 may read the status but not send commands: run vipctl as root"
	withoutGroup := fmt.Sprintf(readOnly, refusal+", or set `command_group` in the node file to a group of users who may")
	withGroup := fmt.Sprintf(readOnly, refusal+" or a member of the group vipadmin")
	inGroups := func(primary uint32, others ...uint32) syscall.Credential {
		return syscall.Credential{Uid: otherUser, Gid: primary, Groups: others}
	}
	group := Access{Mode: 0o666, CommandGroup: new(uint32(7000)), CommandGroupName: "vipadmin"}
	for _, c := range []struct {
		name   string
		access Access
		who    syscall.Credential
		want   string
		caller string // the user recorded for each of the three commands
	}{
		{"root", Access{}, syscall.Credential{}, fullAccess, "0 root"},
		{"another user without access", Access{}, inGroups(otherUser), "spec: permission denied\n", ""},
		{"another user", Access{Mode: 0o666}, inGroups(otherUser), withoutGroup, ""},
		{"root's group", Access{}, inGroups(0), withoutGroup, ""},
		{"owner of the socket", Access{Mode: 0o600, Owner: new(uint32(otherUser))}, inGroups(otherUser), withoutGroup, ""},
		{"group of the socket", Access{Group: new(uint32(7000))}, inGroups(otherUser, 7000), withoutGroup, ""},
		{"command group", group, inGroups(otherUser, 8000, 7000), fullAccess, "54321 54321"},
		{"command group as the primary group", group, inGroups(7000), fullAccess, "54321 54321"},
		{"another group", group, inGroups(otherUser, 8000), withGroup, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			socket, callers := serveToAllUsers(t, c.access)
			who := c.who
			diff(t, "what the peer could do", c.want, asPeer(t, socket, &who))
			var want, got []string
			if c.caller != "" {
				want = []string{c.caller, c.caller, c.caller}
			}
			for len(callers) > 0 {
				got = append(got, <-callers)
			}
			diff(t, "callers of commands", want, got)
		})
	}
}

func TestSocketOwnerAndMode(t *testing.T) {
	socket, _ := serveToAllUsers(t, Access{Mode: 0o620, Owner: new(uint32(otherUser)), Group: new(uint32(7000))})
	info, err := os.Stat(socket)
	check(t, err)
	stat := info.Sys().(*syscall.Stat_t)
	diff(t, "owner", []uint32{otherUser, 7000}, []uint32{stat.Uid, stat.Gid})
	diff(t, "mode", os.FileMode(0o620), info.Mode().Perm())
}

// One user cannot use up the connections of others: the one with the most loses the oldest.
func TestConnectionsAreBounded(t *testing.T) {
	socket, stop := serve(t, handlersWith(func(_ context.Context, r MoveRequest, _ Progress) (GroupStatus, error) {
		return GroupStatus{Name: r.Group}, nil
	}))
	defer stop()
	began := time.Now()
	var open []net.Conn
	for range maxConnections {
		conn, err := net.Dial("unix", socket)
		check(t, err)
		defer conn.Close()
		open = append(open, conn)
	}
	_, err := Call(testContext(t), NewClient(socket, func(string) {}), MoveRequest{Group: "web"})
	check(t, err)
	check(t, open[0].SetReadDeadline(time.Now().Add(testTimeout)))
	if _, err := open[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest connection: %v", err)
	}
	check(t, open[1].SetReadDeadline(time.Now().Add(10*time.Millisecond)))
	if _, err := open[1].Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) &&
		time.Since(began) < requestTimeout {
		t.Errorf("another connection: %v", err)
	}
	diff(t, "source of a connection", "user 7", userConn{caller: Caller{UID: 7}}.RemoteAddr().String())
}

func TestReadOnlyConnectionsAreBounded(t *testing.T) {
	socket, _ := serveToAllUsers(t, Access{OnlyUser: new(uint32(os.Geteuid()))})
	var open []net.Conn
	for range maxReadOnlyConnections + 1 {
		conn, err := net.Dial("unix", socket)
		check(t, err)
		defer conn.Close()
		open = append(open, conn)
	}
	// The server would close an idle connection too, but only after requestTimeout.
	check(t, open[0].SetReadDeadline(time.Now().Add(requestTimeout/2)))
	if _, err := open[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest connection: %v", err)
	}
}

// If a client does not read its response, its connection is closed. Others are not affected.
func TestClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	ended := make(chan error, 1)
	socket, _ := serve(t, handlersWith(func(_ context.Context, r EventsRequest, _ Progress) (EventsResult, error) {
		for seq := uint64(1); ; seq++ {
			if err := r.Each(&state.Event{Seq: seq, Reason: strings.Repeat("x", 1<<10)}, false); err != nil {
				ended <- err
				return EventsResult{}, err
			}
		}
	}))
	conn, err := net.Dial("unix", socket)
	check(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "POST /v1/events HTTP/1.1\r\nHost: vipd\r\nContent-Length: 2\r\n\r\n{}")
	check(t, err)
	select {
	case err := <-ended:
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("ended with %v", err)
		}
	case <-time.After(testTimeout):
		t.Fatal("the server keeps writing to a client that does not read")
	}
}

func TestEventStream(t *testing.T) {
	more := make(chan struct{})
	socket := filepath.Join(t.TempDir(), "vipd.sock")
	l, err := Listen(socket, Access{})
	check(t, err)
	end, _ := serveAt(t, l, handlersWith(func(ctx context.Context, r EventsRequest, _ Progress) (EventsResult, error) {
		for _, e := range []state.Event{{Seq: 5, Group: "web"}, {Seq: 7, Group: "db"}, {Seq: 8, Node: "b", From: "a"}} {
			if r.Wants(&e) {
				if err := r.Each(&e, e.Seq == 7); err != nil {
					return EventsResult{}, err
				}
			}
		}
		<-more
		<-ctx.Done()
		return EventsResult{Last: 8}, nil
	}), Access{})
	var received []string
	client := NewClient(socket, func(string) {})
	result, err := Call(testContext(t), client, EventsRequest{
		After: 5, Follow: true, Each: func(e *state.Event, missed bool) error {
			received = append(received, fmt.Sprint(e.Seq, missed))
			if e.Seq == 8 {
				close(more)
				end() // A shutdown ends the stream at once.
			}
			return nil
		},
	})
	check(t, err)
	diff(t, "received", []string{"7 true", "8 false"}, received)
	diff(t, "result", EventsResult{Last: 8}, result)
	diff(t, "filter by former holder", true, EventsRequest{Node: "a"}.Wants(&state.Event{Seq: 1, From: "a", Node: "b"}))
	diff(t, "filter by group", false, EventsRequest{Group: "a"}.Wants(&state.Event{Seq: 1, Group: "b"}))
	diff(t, "filter by time", false,
		EventsRequest{Since: time.Unix(9, 0)}.Wants(&state.Event{Seq: 1, At: time.Unix(8, 0)}))
}
