package main

import (
	"bytes"
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// timeout is long enough for a daemon on a busy machine to respond.
const timeout = "1s"

func TestTimeout(t *testing.T) {
	t.Parallel()
	d := daemon{progress: []string{"moving web to n2"}, hang: true}
	got := vipctl(t.Context(), "", "move", "web", "n2", "--timeout", timeout, "--socket", serve(t, &d))
	want := "moving web to n2\n" +
		"vipctl: timed out after " + timeout +
		" (--timeout) while moving web to n2; vipd may still complete it: check with `vipctl status`\n"
	if got.stderr.String() != want || got.code != exitRefused {
		t.Errorf("exit %d, stderr:\n%swant exit %d:\n%s", got.code, &got.stderr, exitRefused, want)
	}
}

func TestTimeoutOfReadOnlyRequest(t *testing.T) {
	t.Parallel()
	got := vipctl(t.Context(), "", "status", "--timeout", timeout, "--socket", serve(t, &daemon{hang: true}))
	want := "vipctl: timed out after " + timeout + " (--timeout) while waiting for vipd to respond\n"
	if got.stderr.String() != want || got.code != exitUnreachable {
		t.Errorf("exit %d, stderr:\n%swant exit %d:\n%s", got.code, &got.stderr, exitUnreachable, want)
	}
}

func TestInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	socket := serve(t, &daemon{progress: []string{"n1 still holds 3 groups"}, hang: true})
	var stdout bytes.Buffer
	stderr := trigger{on: "3 groups", do: cancel}
	code := run(ctx, []string{"drain", "n1", "--socket", socket}, strings.NewReader(""), &stdout, &stderr)
	want := "vipctl: interrupted while n1 still holds 3 groups; vipd may still complete it"
	if code != exitRefused || !strings.Contains(stderr.text.String(), want) {
		t.Errorf("exit %d, stderr:\n%swant exit %d and %q", code, &stderr.text, exitRefused, want)
	}
}

// trigger is a writer that calls do once, as soon as its output contains on.
type trigger struct {
	on   string
	do   func()
	text bytes.Buffer
	once sync.Once
}

func (w *trigger) Write(p []byte) (int, error) {
	n, err := w.text.Write(p)
	if strings.Contains(w.text.String(), w.on) {
		w.once.Do(w.do)
	}
	return n, err
}

func TestUnreachable(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "vipd.sock")
	for _, command := range []string{"status", "token", "get", "profile", "leave", "drain n1", "version"} {
		got := vipctl(t.Context(), "", append(strings.Fields(command), "--socket", socket)...)
		want := "vipctl: cannot connect to vipd at " + socket +
			": start it (systemctl start vipd), or specify its socket with --socket\n"
		if got.stderr.String() != want || got.code != exitUnreachable {
			t.Errorf("%s: exit %d, stderr:\n%swant exit %d:\n%s", command, got.code, &got.stderr, exitUnreachable, want)
		}
	}
}

// version also prints vipctl's own version if the daemon is not running.
func TestVersionWithoutDaemon(t *testing.T) {
	got := vipctl(t.Context(), "", "version", "--socket", filepath.Join(t.TempDir(), "vipd.sock"))
	if want := "vipctl  dev\n"; got.stdout.String() != want {
		t.Errorf("stdout %q, want %q", &got.stdout, want)
	}
}

func TestCompletion(t *testing.T) {
	d := daemon{status: healthyPair(longAgo)}
	t.Setenv("VIPD_SOCKET", serve(t, &d))
	for args, want := range map[string]string{
		"move":     "web\n:4\n",
		"move web": "n1\nn2\nnas\n:4\n",
		"undrain":  "n1\nn2\nnas\n:4\n",
	} {
		got := vipctl(t.Context(), "", append(append([]string{"__complete"}, strings.Fields(args)...), "")...)
		if got.stdout.String() != want {
			t.Errorf("completion after %q:\n%swant:\n%s", args, &got.stdout, want)
		}
	}
	got := vipctl(t.Context(), "", "completion", "bash")
	if got.code != exitDone || !strings.Contains(got.stdout.String(), "__start_vipctl") {
		t.Errorf("completion bash: exit %d, %d bytes", got.code, got.stdout.Len())
	}
}
