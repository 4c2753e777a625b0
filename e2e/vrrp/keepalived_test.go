package vrrp

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"vipd/e2e/lab"
)

const program = "/usr/sbin/keepalived"

// keepalived is Debian's keepalived on one host, running in the foreground with its own files.
type keepalived struct {
	*scenario
	host   *lab.Host
	dir    string
	starts int
	parent *lab.Process
}

// instance is the text of a vrrp_instance on eth0.
func instance(lines string, addresses ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "vrrp_instance web {\n  state BACKUP\n  interface eth0\n  virtual_router_id "+
		"51\n%s\n  virtual_ipaddress {\n", lines)
	for _, a := range addresses {
		fmt.Fprintf(&b, "    %s\n", a)
	}
	return b.String() + "  }\n}\n"
}

// start runs keepalived with a configuration and waits until it is a backup.
func (k *keepalived) start(config string) {
	k.Helper()
	k.starts++
	k.dir = filepath.Join(k.host.Dir, fmt.Sprintf("keepalived-%d", k.starts))
	k.Must(os.Mkdir(k.dir, 0o755))
	k.Must(os.WriteFile(k.path("conf"), []byte(config), 0o600))
	p, err := k.host.Start(lab.Spec{
		Name: filepath.Base(k.dir), Path: program,
		Args: []string{"-n", "-l", "-D", "-P", "-f", k.path("conf"), "-p", k.path("pid"), "-r", k.path("vrrp.pid")},
	})
	k.Must(err)
	k.parent = p
	k.Cleanup(func() {
		if k.Failed() {
			k.Logf("log of keepalived on %s:\n%s", k.host, p.Log(8<<10))
		}
	})
	k.awaitLog("Entering ", 1)
}

func (k *keepalived) path(name string) string { return filepath.Join(k.dir, name) }

// masters counts keepalived's transitions to MASTER.
func (k *keepalived) masters() int {
	return strings.Count(k.parent.Log(16<<20), "Entering MASTER STATE")
}

// awaitLog waits until the log contains text the given number of times.
func (k *keepalived) awaitLog(text string, times int) {
	k.Helper()
	k.Await("keepalived on "+k.host.Name+" logs "+text, func(context.Context) error {
		if n := strings.Count(k.parent.Log(16<<20), text); n < times {
			return fmt.Errorf("logged %d times", n)
		}
		return nil
	})
}

// kill simulates a power failure: keepalived sends no priority-0 advert, and its addresses are removed.
func (k *keepalived) kill(addresses ...string) {
	k.Helper()
	k.killThen(func() {
		for _, a := range addresses {
			k.ip("addr", "del", a, "dev", "eth0")
		}
	})
}

// killThen kills keepalived and then calls do. It stops the parent first, which would otherwise restart the VRRP child.
func (k *keepalived) killThen(do func()) {
	k.Helper()
	text, err := os.ReadFile(k.path("vrrp.pid"))
	k.Must(err)
	child, err := strconv.Atoi(strings.TrimSpace(string(text)))
	k.Must(err)
	k.Must(errors.Join(k.parent.Stop(), syscall.Kill(child, syscall.SIGKILL)))
	do()
	k.Must(k.parent.Kill())
}

// ip runs ip(8) on keepalived's host.
func (k *keepalived) ip(args ...string) string {
	k.Helper()
	return k.ipOn(k.host, args...)
}

func (s *scenario) ipOn(h *lab.Host, args ...string) string {
	s.Helper()
	out, err := h.Command(s.Context(), "ip", args...).CombinedOutput()
	if err != nil {
		s.Fatalf("ip %s on %s: %v: %s", strings.Join(args, " "), h, err, out)
	}
	return string(out)
}

// stop stops keepalived cleanly.
func (k *keepalived) stop() {
	k.Helper()
	if err := k.parent.Terminate(k.Wait()); err != nil {
		k.Logf("keepalived: %v", err)
	}
}
