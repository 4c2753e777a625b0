package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"vipd/e2e/poll"
)

// ResetNetwork removes a host's processes, addresses and settings. The host is reachable again once it has an address.
func TestResetNetwork(t *testing.T) {
	l := New(t, Options{Hosts: 2})
	a, b := l.Hosts[0], l.Hosts[1]
	p, err := b.Start(sleeper())
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Cut(); err != nil {
		t.Fatal(err)
	}
	if err := b.ResetNetwork(); err != nil {
		t.Fatal(err)
	}
	<-p.Done()
	ip := func(args string) string {
		out, err := b.Command(t.Context(), "ip", strings.Fields(args)...).CombinedOutput()
		if err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
		return string(out)
	}
	if out := ip("-o address show dev eth0"); out != "" {
		t.Errorf("the host still has an address: %s", out)
	}
	ip("address add " + b.IPv4.String() + " dev eth0")
	ip("link set eth0 up")
	poll.Until(t, "the host is reachable", func() bool { return reaches(t, a, b) })
}

// Killing a process that runs as PID 1 also kills its descendants.
func TestInit(t *testing.T) {
	l := New(t, Options{Hosts: 1})
	p, err := l.Hosts[0].Start(Spec{
		Name: "init", Path: "sh", Args: []string{"-c", "setsid sleep 600 & echo $$; wait"}, Init: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	var child int
	poll.Until(t, "the process is PID 1 and has a child", func() bool {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", p.Pid, p.Pid))
		if err == nil {
			_, err = fmt.Sscan(string(text), &child)
		}
		return err == nil && p.Log(10) == "1\n"
	})
	if err := p.Kill(); err != nil {
		t.Fatal(err)
	}
	if running(child) {
		t.Error("the child survived")
	}
}
