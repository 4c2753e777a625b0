package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// An operator applies the wrong file, and gets the right specification back in each of the documented ways.
func TestWrongApply(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	scripts := scriptDir(t)
	script(t, scripts, "hook", "exit 0")
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 2, Standalone: true, Config: "script_dirs: [" + scripts + "]\n"}))
	n, other := s.Nodes[0], s.Nodes[1]
	right := fmt.Sprintf(`groups:
- {name: web, interface: eth0, addresses: [%s/24], probe: false, prepare: {path: %s/hook, args: [hunter2]}}
- {name: dns, interface: eth0, addresses: [10.9.0.53/24], probe: false}`, web4, scripts)
	wrong := filepath.Join(n.Host.Dir, "wrong.yaml")
	s.Must(os.WriteFile(wrong, []byte("groups: [{name: dns, interface: eth0, addresses: [10.9.0.53/24], probe: false}]"), 0o600))
	complete, redacted := filepath.Join(n.Host.Dir, "complete"), filepath.Join(n.Host.Dir, "redacted")
	s.vipctl(n, "init")
	s.pipe(n, right, "apply", "-f", "-")
	s.vipctl(n, "backup", complete)
	s.vipctl(n, "backup", "--redact", redacted)
	w := s.watch(web4)
	w.awaitServed(n.Name, web4)

	w.step("the wrong file is refused, and declined on a terminal")
	since := time.Now()
	if _, err := n.Vipctl(s.Wait(), "y\n", "apply", "-f", wrong); err == nil || !strings.Contains(err.Error(), "--prune") {
		t.Fatalf("without a terminal: got %v, want a refusal", err)
	}
	if out, err := s.onTerminal(n, "n\n", "apply", "-f", wrong); err == nil || !strings.Contains(out, "- group web") {
		t.Fatalf("declined on a terminal: got %v, want the differences and a refusal:\n%s", err, out)
	}
	w.checkUninterrupted(web4, since)

	for _, undo := range [][]string{{"rollback"}, {"restore", complete}, {"restore", redacted}} {
		w.step("the wrong file is confirmed, and undone with %q", undo)
		if out, err := s.onTerminal(n, "y\n", "apply", "-f", wrong); err != nil || s.hasAddress(n, web4) {
			t.Fatalf("confirmed on a terminal: %v\n%s", err, out)
		}
		shown := s.vipctl(n, undo...) + s.vipctl(n, "rollback", "--list") + s.vipctl(n, "events")
		if !strings.Contains(shown, "+ group web") || !strings.Contains(shown, fmt.Sprintf("group web removed (%s/24)", web4)) ||
			strings.Contains(shown, "hunter2") {
			t.Errorf("want the differences and the removed address, but no password:\n%s", shown)
		}
		if again := s.pipe(n, right, "apply", "-f", "-"); again != "no changes\n" || !s.hasAddress(n, web4) {
			t.Errorf("the specification differs from the right one:\n%s", again)
		}
	}

	w.step("a new cluster restores the backups")
	s.vipctl(n, "leave", "--force")
	s.vipctl(other, "init")
	_, err := other.Vipctl(s.Wait(), "", "restore", redacted)
	if groups := s.status(other).Groups; err == nil || !strings.Contains(err.Error(), "cannot restore group web") || len(groups) != 1 {
		t.Errorf("the redacted backup: got %v and %+v, want dns restored and web named", err, groups)
	}
	s.vipctl(other, "restore", complete)
	w.awaitServed(other.Name, web4)
}

// onTerminal runs vipctl with a terminal as its standard input, on which answer has been typed.
func (s *scenario) onTerminal(n *harness.Node, answer string, args ...string) (output string, err error) {
	s.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	s.Must(err)
	defer keyboard.Close()
	s.Must(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	s.Must(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	s.Must(err)
	defer terminal.Close()
	_, err = keyboard.WriteString(answer)
	s.Must(err)

	bin, err := harness.Binaries(s.Wait())
	s.Must(err)
	cmd := n.Host.Command(s.Wait(), filepath.Join(bin, "vipctl"), append([]string{"--socket", n.Socket}, args...)...)
	cmd.Stdin = terminal
	out, err := cmd.CombinedOutput()
	return string(out), err
}
