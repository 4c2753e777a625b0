package probe

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/need"
)

// The switch forwards a client's frames to only one of two holders. The census finds the other.
func TestTwoHolders(t *testing.T) {
	eachFamily(t, func(t *testing.T, vip netip.Addr) {
		l := lab.New(t, lab.Options{Hosts: 3})
		add1(t, l.Hosts[0], vip)
		p := watch(t, l, nil, vip)
		await(t, p, vip, "node1")
		from := time.Now()
		add1(t, l.Hosts[2], vip)
		await(t, p, vip, "node3")
		until(t, p, vip, "a split brain", func(a *AddressReport) bool { return len(a.SplitBrains) > 0 })
		del(t, l.Hosts[0], vip)
		removed := time.Now()
		pause(100 * time.Millisecond)
		a := stop(t, p, vip)
		// There are several only if the prober stalled for longer than the window.
		for _, d := range a.SplitBrains {
			if d.Hosts != [2]string{"node1", "node3"} || d.Until.Before(from) || d.At.After(removed) {
				t.Errorf("split brain %+v, added %v, removed %v", d, from, removed)
			}
		}
	})
}

// Moves in quick succession without an overlap are not reported as split brain.
func TestQuickMoves(t *testing.T) {
	l := lab.New(t, lab.Options{Hosts: 2})
	// The window spans all moves, so every move back would count if the probe ignored the missed census rounds.
	p := watch(t, l, func(o *Options) { o.Window = time.Minute }, vip4)
	const moves = 10
	for i := range moves {
		h := l.Hosts[i%2]
		add1(t, h, vip4)
		await(t, p, vip4, h.Name)
		since := time.Now()
		for !slices.ContainsFunc(p.Since(since).Events, func(e Event) bool { return e.Round != 0 }) {
			await(t, p, vip4, h.Name)
		}
		del(t, h, vip4)
	}
	a := stop(t, p, vip4)
	if len(a.SplitBrains) > 0 {
		t.Errorf("split brains %+v", a.SplitBrains)
	}
	if len(a.Changes) != moves-1 {
		t.Errorf("%d changes, want %d", len(a.Changes), moves-1)
	}
}

// Replies that a former holder sent before a move are not reported as split brain, however late they arrive.
func TestMoveFromBehindASlowLink(t *testing.T) {
	const delay = 50 * time.Millisecond
	eachFamily(t, func(t *testing.T, vip netip.Addr) {
		l := lab.New(t, lab.Options{Hosts: 2})
		if err := l.Hosts[0].Port.Impair(lab.Impairment{Delay: delay, Jitter: delay, Reorder: 200, Duplicate: 200}); err != nil {
			t.Fatal(err)
		}
		add1(t, l.Hosts[0], vip)
		p := watch(t, l, func(o *Options) { o.Window = 12 * time.Millisecond }, vip)
		pause(8 * delay) // The link fills with requests and replies.
		await(t, p, vip, "node1")
		del(t, l.Hosts[0], vip)
		add1(t, l.Hosts[1], vip)
		await(t, p, vip, "node2")
		pause(4 * delay) // The last replies of node1 arrive.
		if a := stop(t, p, vip); len(a.SplitBrains) > 0 {
			t.Errorf("split brains %+v", a.SplitBrains)
		}
	})
}

// The probe detects an overlap that lasts only a few milliseconds.
func TestShortOverlap(t *testing.T) {
	l := lab.New(t, lab.Options{Hosts: 2})
	add1(t, l.Hosts[0], vip4)
	p := watch(t, l, nil, vip4)
	await(t, p, vip4, "node1")
	pause(20 * time.Millisecond)
	add1(t, l.Hosts[1], vip4)
	await(t, p, vip4, "node2")
	del(t, l.Hosts[1], vip4)
	pause(20 * time.Millisecond)
	a := stop(t, p, vip4)
	if len(a.SplitBrains) == 0 {
		t.Errorf("split brains %+v, want one", a.SplitBrains)
	}
}

// The capture and the logs are kept if, and only if, there was a split brain.
func TestEvidence(t *testing.T) {
	_, err := exec.LookPath("tshark")
	need.OK(t, err)
	l := lab.New(t, lab.Options{Hosts: 2})
	dir := filepath.Join(t.TempDir(), "evidence")
	keep := func(o *Options) {
		o.EvidenceDir = dir
		o.LogDir = l.Dir
	}
	if err := os.WriteFile(filepath.Join(l.Hosts[1].Dir, "daemon.log"), []byte("became master"), 0o644); err != nil {
		t.Fatal(err)
	}

	add1(t, l.Hosts[0], vip4)
	p := watch(t, l, keep, vip4)
	await(t, p, vip4, "node1")
	stop(t, p, vip4)
	if _, err := os.Stat(dir); err == nil {
		t.Error("evidence was saved without a split brain")
	}

	add1(t, l.Hosts[1], vip4)
	p = watch(t, l, keep, vip4)
	until(t, p, vip4, "a split brain", func(a *AddressReport) bool { return len(a.SplitBrains) > 0 })
	stop(t, p, vip4)
	for name, want := range map[string]string{"timeline.txt": "SPLIT BRAIN", "node2/daemon.log": "became master"} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains(string(text), want) {
			t.Errorf("%s contains %q (%v), want %q", name, text, err, want)
		}
	}
	senders, err := exec.Command("tshark", "-r", filepath.Join(dir, "probe.pcap"), "-T", "fields", "-e", "eth.src").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range []*lab.Host{l.Client, l.Hosts[0], l.Hosts[1]} {
		if !strings.Contains(string(senders), h.MAC.String()) {
			t.Errorf("the capture has no frame from %s", h)
		}
	}
}
