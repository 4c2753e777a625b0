package main

import (
	"encoding/xml"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

// These flags configure the short run that is part of `make test`. `make chaos` runs longer, with other seeds.
var (
	forFlag  = flag.Duration("chaos.for", 15*time.Second, "how long to inject faults")
	seedFlag = flag.Uint64("chaos.seed", 1, "the schedule's seed")
	// Upgrades are off by default because they need a second build. TestLongRollingUpgrade covers them.
	upgradeFlag = flag.Bool("chaos.upgrade", false, "upgrade the nodes to a simulated future release, and downgrade some")
)

func TestMain(m *testing.M) { harness.Main(m) }

// A short run finds no violation and writes a readable report.
func TestShortRun(t *testing.T) {
	lab.Require(t)
	_, err := os.Stat(keepalivedProgram)
	need.OK(t, err)
	dir := t.TempDir()
	r, err := run(t.Context(), options{length: *forFlag, seed: *seedFlag, upgrade: *upgradeFlag, dir: dir}, testWriter{t})
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Faults) < int(forFlag.Seconds()/5) || len(r.Commands) < int(forFlag.Seconds()) {
		t.Errorf("only %d faults and %d commands", len(r.Faults), len(r.Commands))
	}
	for _, a := range r.Addresses {
		if len(a.Holders) == 0 {
			t.Errorf("no host ever served %s", a.Address)
		}
	}
	for _, name := range []string{"report.json", "report.html", "logs/node1-vipd.log", "logs/legacy1-keepalived.log"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Size() == 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type testWriter struct{ t *testing.T }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Logf("%s", strings.TrimRight(string(p), "\n"))
	return len(p), nil
}

// The chart is well-formed and shows faults, holders, outages and split brains.
func TestChart(t *testing.T) {
	r := &Report{
		Took:  time.Minute,
		Nodes: []Lane{{Node: "node1", Up: []Span{{To: time.Minute}}, Led: []Span{{To: time.Second}}}},
		Faults: []Injection{
			{
				Fault: Fault{Kind: "kill -9", Target: "node1"},
				Text:  "node1: kill -9 <&>", On: "node1", Injected: time.Second, Repaired: 3 * time.Second,
			},
			{
				Fault: Fault{Kind: "partition", Sides: [][]string{{"node1"}, {"node2"}}},
				Text:  "partition", Repaired: time.Second, Error: "no \"room\"",
			},
		},
		Addresses: []Address{{
			Address: web4,
			Holders: []Span{{To: time.Second, Who: "node1"}},
			Outages: []Span{{From: time.Second, To: 2 * time.Second}},
		}},
		Overlaps: []Overlap{{Address: web4, Hosts: [2]string{"node1", "node2"}, Violation: true}},
		Commands: []Op{{Kind: Write, Value: 1, Node: "node1", Error: "<timeout>"}},
	}
	names, svg := r.chart().SplitSVG()
	for _, picture := range []string{names, svg} {
		for decoder := xml.NewDecoder(strings.NewReader(picture)); ; {
			if _, err := decoder.Token(); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%v in\n%s", err, picture)
			}
		}
	}
	if page, err := r.html(); err != nil || !strings.Contains(string(page), svg) {
		t.Errorf("html: error %v, or the page lacks the chart", err)
	}
	for _, want := range []string{
		"kill -9 &lt;&amp;&gt;", `class="violation"`, `class="outage"`, `class="leads"`, `class="fault failed"`,
		"&lt;timeout&gt;", "split brain between node1 and node2",
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("the drawing lacks %s", want)
		}
	}
}

// whileLed returns the longest overlap between an outage and a period with a leader.
func TestWhileLed(t *testing.T) {
	lanes := []Lane{{Led: []Span{{From: 0, To: 10}, {From: 30, To: 40}}}, {Led: []Span{{From: 12, To: 20}}}}
	for _, tt := range []struct {
		outage Span
		want   time.Duration
	}{
		{Span{From: 2, To: 5}, 3}, {Span{From: 8, To: 17}, 5}, {Span{From: 20, To: 30}, 0}, {Span{From: 5, To: 35}, 8},
	} {
		if got := whileLed([]Span{tt.outage}, lanes); got != tt.want {
			t.Errorf("%v: %d, want %d", tt.outage, got, tt.want)
		}
	}
}

// The command rate is measured only while a node has a lease, so catching up does not count.
func TestBusiest(t *testing.T) {
	l := &Lane{Held: []Span{{From: 0}}}
	for _, m := range []mark{{0, 100}, {5 * second, 150}, {11 * second, 210}, {21 * second, 3210}} {
		l.recordIndex(m.index, m.at)
	}
	if l.Busiest != 300 || l.BusiestAt != 21*second {
		t.Errorf("peak rate = %.0f/s at %v, want 300/s at 21s", l.Busiest, l.BusiestAt)
	}
	l = &Lane{Held: []Span{{From: 0}}}
	l.recordIndex(100, 0)
	l.Held = append(l.Held, Span{From: 30 * second})
	l.recordIndex(9000, 31*second)
	if l.Busiest != 0 {
		t.Errorf("catching up counted as %.0f commands per second, want 0", l.Busiest)
	}
}
