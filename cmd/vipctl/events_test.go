package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

func TestMain(m *testing.M) {
	time.Local = time.UTC // events are shown in local time
	os.Exit(m.Run())
}

func someEvents() []state.Event {
	at := time.Date(2026, 1, 2, 12, 0, 0, 123_000_000, time.UTC)
	eve := &state.Actor{User: "eve", UID: 1000, Node: "n1"}
	list := []state.Event{
		{Seq: 300000, Kind: state.EventCreated, Node: "n1", Reason: "cluster c1", By: eve},
		{Seq: 400000, Kind: state.EventApplied, Reason: "group web added", By: eve},
		{Seq: 500000, Kind: state.EventHolder, Group: "web", Node: "n1", Generation: 1, Reason: "the group is new"},
		{Seq: 600000, Kind: state.EventLost, Node: "n1", Reason: "missed its lease renewals"},
		{
			Seq: 600001, Kind: state.EventHolder, Group: "web", From: "n1", Node: "n2", Generation: 2,
			Reason: "n1 stopped responding",
		},
		{
			Seq: 700000, Kind: state.EventActive, Group: "web", From: "n1", Node: "n2", Generation: 2,
			Duration: 412_345_678,
		},
		{Seq: 800000, Kind: state.EventFailing, Node: "n2", Subject: "check nginx", Reason: "no such process"},
		{Seq: 900000, Kind: state.EventHolder, Group: "web", From: "n2", Generation: 3, Reason: "no node is eligible"},
		{Seq: 1000000, Kind: state.EventRecovered, Node: "n2", Subject: "check nginx"},
		{Seq: 1100000, Kind: state.EventRestartHold, Node: "n2", Duration: 20 * time.Second, By: eve},
		{Seq: 1200000, Kind: state.EventDrained, Node: "n2", By: eve},
	}
	for i := range list {
		list[i].At = at.Add(time.Duration(i) * 10 * time.Second)
	}
	return list
}

func TestSince(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"":                          {},
		"10m":                       now.Add(-10 * time.Minute),
		"1h30m":                     now.Add(-90 * time.Minute),
		"2026-01-01T00:00:00+01:00": time.Date(2025, 12, 31, 23, 0, 0, 0, time.UTC),
	} {
		got, err := parseSince(text, now)
		if err != nil || !got.Equal(want) {
			t.Errorf("parseSince(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	if _, err := parseSince("-10m", now); err == nil {
		t.Error("parseSince accepted a negative duration")
	}
}

// --follow shows each event once and in order, even if the daemon restarts meanwhile.
func TestFollowAcrossRestart(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "vipd.sock")
	events := someEvents()
	d := &daemon{events: events[:2], live: make(chan state.Event, 1)}
	stop := serveAt(t, socket, d)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	d.live <- events[2]
	out := trigger{on: `"seq":500000`, do: func() {
		go func() {
			stop()
			d.events = events[:5]
			serveAt(t, socket, d)
			d.live <- events[5]
		}()
	}}
	seen := trigger{on: `"seq":700000`, do: cancel}
	var stderr strings.Builder
	code := run(ctx, []string{"events", "-f", "-o", "json", "--socket", socket}, strings.NewReader(""),
		io.MultiWriter(&out, &seen), &stderr)
	if code != exitDone || stderr.String() != "vipctl: vipd is not responding; waiting for it to return\n" {
		t.Errorf("exit %d, stderr:\n%s", code, &stderr)
	}
	var got []state.Event
	for line := range strings.Lines(seen.text.String()) {
		var e state.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		got = append(got, e)
	}
	if diff := cmp.Diff(events[:6], got); diff != "" {
		t.Errorf("followed (-want +got):\n%s", diff)
	}
}

func TestWatchWithoutATerminal(t *testing.T) {
	d := &daemon{status: healthyPair(longAgo), events: someEvents(), live: make(chan state.Event, 1)}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	next := someEvents()[4]
	next.Seq = 9900000
	next.Node = "n3"
	d.live <- next
	out := trigger{on: "n1 → n3", do: cancel}
	code := run(ctx, []string{"watch", "--socket", serve(t, d)}, strings.NewReader(""), &out, &strings.Builder{})
	text := out.text.String()
	if code != exitDone || !strings.HasPrefix(text, "OK: web is served by n1.") || strings.Contains(text, "\x1b") {
		t.Errorf("exit %d, output:\n%s", code, text)
	}
	if n := strings.Count(text, "2026-01-02"); n != recentEvents+1 {
		t.Errorf("got %d events, want %d:\n%s", n, recentEvents+1, text)
	}
}

// A node that returns reports why it failed. That changes the reason of events that are already on the screen.
func TestWatchedEventsAreExplained(t *testing.T) {
	d := &daemon{status: healthyPair(longAgo), events: someEvents()}
	c := &ctl{socket: serve(t, d), stderr: io.Discard, timeout: time.Minute}
	var view statusView
	var history api.EventList
	for _, reason := range []string{"n1 stopped responding", "vipd on n1 was killed or crashed"} {
		d.events[4].Reason = reason
		if err := c.refresh(t.Context(), &view, &history); err != nil {
			t.Fatal(err)
		}
		if text := historyText(history, false); len(history.Events) != recentEvents || !strings.Contains(text, reason) {
			t.Errorf("%d events without %q:\n%s", len(history.Events), reason, text)
		}
	}
}

func TestFrameKeepsTheNewestEvents(t *testing.T) {
	var text strings.Builder
	for i := range 40 {
		text.WriteString(strings.Repeat("x", i) + "\n")
	}
	got := strings.Split(frame(text.String(), 24), "\r\n")
	want := map[int]string{
		0:  "\x1b[H\x1b[K",
		13: strings.Repeat("x", 13) + "\x1b[K",
		23: strings.Repeat("x", 39) + "\x1b[K\x1b[J",
	}
	if len(got) != 24 {
		t.Fatalf("got %d lines on a screen of 24: %q", len(got), got)
	}
	for i, line := range want {
		if got[i] != line {
			t.Errorf("line %d = %q, want %q", i, got[i], line)
		}
	}
	if got := strings.Split(frame(text.String(), 3), "\r\n"); len(got) != 3 {
		t.Errorf("%d lines on a screen of 3", len(got))
	}
}
