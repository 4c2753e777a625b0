package check

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/cluster/script"
	"vipd/e2e/need"
)

// scriptDir returns a directory that only root can write to, as required for scripts.
func scriptDir(t *testing.T) string {
	t.Helper()
	need.Root(t)
	dir, err := os.MkdirTemp("/var/lib", "vipd-scripts-test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func writeScript(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestScript(t *testing.T) {
	dir := scriptDir(t)
	m := startMonitor(t, script.Policy{Dirs: []string{dir}})
	for _, tt := range []struct {
		name, text string
		args       []string
		ok         bool
		want       string
	}{
		{"success", "echo ready; echo more", nil, true, "ready"},
		{"failure", "echo no backend >&2; exit 3", nil, false, "exit status 3: no backend"},
		{"arguments", `[ "$1" = "two words" ] && [ $# = 1 ]`, []string{"two words"}, true, ""},
		{"large output", "head -c 100000000 /dev/zero", nil, true, ""},
		{"input", "read x; [ $? = 1 ]", nil, true, ""},
		{"environment", `[ -z "$HOME$SECRET" ] && [ "$PWD" = / ]`, nil, true, ""},
		{"group", `[ "$(cut -d' ' -f5 /proc/$$/stat)" = $$ ]`, nil, true, ""},
		{"background child", "sleep 30 & exit 0", nil, true, ""},
		{"killed", "kill -9 $$", nil, false, "signal: killed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("SECRET", "x")
			path := writeScript(t, dir, strings.ReplaceAll(tt.name, " ", "-"), tt.text)
			expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: path, Args: tt.args}}), tt.ok, tt.want)
		})
	}
	expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: dir + "/none"}}), false, "cannot run it: ")
	plain := writeScript(t, dir, "plain", "")
	if err := os.WriteFile(plain, []byte("echo $1 $0\n"), 0o755); err != nil { // without an interpreter
		t.Fatal(err)
	}
	expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: plain, Args: []string{"arg"}}}), true, "arg "+plain)
	broken := writeScript(t, dir, "broken", "")
	if err := os.WriteFile(broken, []byte("#!/no/such/shell\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: broken}}), false, "cannot run it: ")
}

// Scripts of a daemon with real-time priority have normal scheduling and a low priority.
func TestScriptIsNotRealtime(t *testing.T) {
	dir := scriptDir(t)
	attr := &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		var id int
		fmt.Sscan(thread.Name(), &id)
		if err := unix.SchedSetAttr(id, attr, 0); !errors.Is(err, unix.ESRCH) { // The thread of an earlier test may exit.
			need.OK(t, err)
		}
	}
	t.Cleanup(func() {
		threads, _ := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			var id int
			fmt.Sscan(thread.Name(), &id)
			_ = unix.SchedSetAttr(id, &unix.SchedAttr{Size: unix.SizeofSchedAttr}, 0)
		}
	})
	m := startMonitor(t, script.Policy{Dirs: []string{dir}})
	// proc_pid_stat(5): 19 is the nice value, 41 the policy.
	path := writeScript(t, dir, "policy", `set -- $(cat /proc/$$/stat); echo "nice ${19} policy ${41}"`)
	expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: path}}), true, "nice 5 policy 0")
}

func TestScriptUser(t *testing.T) {
	dir := scriptDir(t)
	m := startMonitor(t, script.Policy{Dirs: []string{dir}, User: &syscall.Credential{Uid: 65534, Gid: 65534}})
	path := writeScript(t, dir, "who", "id -u; ")
	expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: path}}), true, "65534")
}

func TestUntrustedScriptIsRefused(t *testing.T) {
	dir := scriptDir(t)
	m := startMonitor(t, script.Policy{Dirs: []string{dir}})
	for _, tt := range []struct {
		name   string
		tamper func(path string) error
		want   string
	}{
		{
			"world-writable file", func(p string) error { return os.Chmod(p, 0o757) },
			"can be written by others than root; chmod go-w it",
		},
		{"group-writable file", func(p string) error { return os.Chmod(p, 0o775) }, "can be written by others than root"},
		{
			"file of another user", func(p string) error { return os.Chown(p, 1, 0) },
			"is owned by user 1; chown it to root",
		},
		{
			"world-writable directory", func(p string) error { return os.Chmod(filepath.Dir(p), 0o777) },
			"can be written by others than root",
		},
		{"not executable", func(p string) error { return os.Chmod(p, 0o644) }, "is not executable; chmod 755 it"},
		{
			"symlink out of the directory",
			func(p string) error { return errors.Join(os.Remove(p), os.Symlink("/bin/true", p)) },
			"is in none of this node's script_dirs",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sub := filepath.Join(dir, strings.ReplaceAll(tt.name, " ", "-"))
			if err := os.Mkdir(sub, 0o755); err != nil {
				t.Fatal(err)
			}
			path := writeScript(t, sub, "s", "exit 0")
			expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: path}}), true, "")
			if err := tt.tamper(path); err != nil {
				t.Fatal(err)
			}
			o := once(t, m, state.Check{Script: &state.ScriptCheck{Path: path}})
			if o.OK || !strings.HasPrefix(o.Text, "cannot run it: ") {
				t.Errorf("outcome %+v", o)
			}
			if err := m.opts.Scripts.MayRun(path); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
		})
	}
}

// A script inherits only its three standard descriptors, whatever the daemon has open.
func TestScriptInheritsNothing(t *testing.T) {
	dir := scriptDir(t)
	var pipe [2]int
	if err := unix.Pipe(pipe[:]); err != nil { // without O_CLOEXEC, as a careless parent might leave it
		t.Fatal(err)
	}
	t.Cleanup(func() {
		unix.Close(pipe[0])
		unix.Close(pipe[1])
	})
	m := startMonitor(t, script.Policy{Dirs: []string{dir}})
	path := filepath.Join(dir, "ls")
	program, err := os.ReadFile("/bin/ls")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, program, 0o755); err != nil {
		t.Fatal(err)
	}
	// 3 is the directory that ls opened.
	expect(t, once(t, m, state.Check{Script: &state.ScriptCheck{Path: path, Args: []string{"-m", "/proc/self/fd"}}}),
		true, "0, 1, 2, 3")
}
