package vrrp_test

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"vipd/vrrp"

	"github.com/google/go-cmp/cmp"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected output of testdata/scenarios")

// TestScenarios executes the files in testdata/scenarios. A file consists of blocks: commands, one per line, then
// "----" and the machine's output. Lines that start with # are comments.
//
//	router KEY=VALUE ...       creates a machine
//	TIME start                 (and inherit, stop, tick, priority N)
//	TIME start since=TIME      has listened since then; further keys describe the advert that arrived then
//	TIME advert KEY=VALUE ...  a packet arrives
//
// TIME is relative to the creation of the machine. "deadline" is the machine's deadline, "deadline-1ns" the moment
// before it.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/scenarios/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			got := new(player).play(t, string(text))
			if *rewrite {
				if err := os.WriteFile(name, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(string(text), got); diff != "" && !*rewrite {
				t.Errorf("output differs; run with -rewrite to accept it (-want +got):\n%s", diff)
			}
		})
	}
}

// player runs the commands of one file.
type player struct {
	m   *vrrp.Machine
	cfg vrrp.Config
}

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func (p *player) play(t *testing.T, text string) string {
	var out, pending strings.Builder
	expected := false
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		switch {
		case line == "----":
			expected = true
			out.WriteString("----\n" + pending.String())
			pending.Reset()
		case line == "":
			expected = false
			out.WriteString("\n")
		case expected: // old output
		default:
			out.WriteString(line + "\n")
			if !strings.HasPrefix(line, "#") {
				pending.WriteString(p.command(t, line))
			}
		}
	}
	return out.String()
}

// command executes one line and returns the machine's output.
func (p *player) command(t *testing.T, line string) string {
	words := strings.Fields(line)
	if words[0] == "router" {
		p.cfg = parseConfig(t, parseKeys(t, words[1:]))
		p.m = vrrp.NewMachine(p.cfg)
		return ""
	}
	now := p.time(t, words[0])
	var b strings.Builder
	fmt.Fprintf(&b, "%v", now.Sub(epoch))
	for _, a := range p.m.Step(now, p.event(t, words[1:])) {
		fmt.Fprintf(&b, "  %s\n%s", describe(a), strings.Repeat(" ", len(now.Sub(epoch).String())))
	}
	next := "no timer"
	if d := p.m.Deadline(); !d.IsZero() {
		next = "next " + d.Sub(epoch).String()
	}
	fmt.Fprintf(&b, "  %v, %s\n", p.m.State(), next)
	return b.String()
}

func (p *player) time(t *testing.T, word string) time.Time {
	if rest, ok := strings.CutPrefix(word, "deadline"); ok {
		if rest == "" {
			rest = "0s"
		}
		return p.m.Deadline().Add(duration(t, rest))
	}
	return epoch.Add(duration(t, word))
}

func (p *player) event(t *testing.T, words []string) vrrp.Event {
	switch strings.Join(words, " ") {
	case "start":
		return vrrp.Start{}
	case "inherit":
		return vrrp.Inherit{}
	case "stop":
		return vrrp.Shutdown{}
	case "tick":
		return vrrp.Tick{}
	}
	switch words[0] {
	case "priority":
		return vrrp.SetPriority{Priority: number(t, words[1])}
	case "start":
		kv := parseKeys(t, words[1:])
		start := vrrp.Start{Since: epoch.Add(duration(t, kv["since"]))}
		if delete(kv, "since"); len(kv) > 0 {
			start.Heard = new(p.packet(t, kv))
		}
		return start
	case "advert":
		return vrrp.Received{Packet: p.packet(t, parseKeys(t, words[1:]))}
	}
	t.Fatalf("unknown command %q", words)
	return nil
}

// packet returns an advert with our own configuration, except for the values in the command.
func (p *player) packet(t *testing.T, kv map[string]string) vrrp.Packet {
	c := p.cfg
	a := vrrp.Advertisement{
		Version: c.Version, VRID: c.VRID, Priority: 100, Interval: c.Interval, Addresses: c.Addresses, Auth: c.Auth,
	}
	w := vrrp.Wire{Src: ip("192.168.1.2"), Dst: vrrp.Group4}
	ttl := uint8(255)
	for k, v := range kv {
		switch k {
		case "from":
			w.Src = ip(v)
		case "to":
			w.Dst = ip(v)
		case "ttl":
			ttl = number(t, v)
		case "prio":
			a.Priority = number(t, v)
		case "vrid":
			a.VRID = number(t, v)
		case "version":
			a.Version = number(t, v)
		case "interval":
			a.Interval = duration(t, v)
		case "addresses":
			a.Addresses = addresses(v)
		case "pass":
			a.Auth = vrrp.Password(v)
		case "noauth":
			a.Auth = vrrp.Auth{}
		case "checksum_as_v2":
			w.ChecksumAsV2 = true
		default:
			t.Fatalf("unknown key %q", k)
		}
	}
	return vrrp.Packet{Src: w.Src, Dst: w.Dst, TTL: ttl, Payload: a.Marshal(w)}
}

func parseConfig(t *testing.T, kv map[string]string) vrrp.Config {
	c := vrrp.Config{Version: vrrp.V2, VRID: 51, Priority: 100, Interval: time.Second,
		Addresses: ips("192.168.1.100"), Source: ip("192.168.1.1")}
	for k, v := range kv {
		switch k {
		case "version":
			c.Version = number(t, v)
		case "prio":
			c.Priority = number(t, v)
		case "interval":
			c.Interval = duration(t, v)
		case "addresses":
			c.Addresses = addresses(v)
		case "source":
			c.Source = ip(v)
		case "peers":
			c.Peers = addresses(v)
		case "min_ttl":
			c.MinTTL = number(t, v)
		case "pass":
			c.Auth = vrrp.Password(v)
		case "nopreempt":
			c.NoPreempt = true
		case "preempt_delay":
			c.PreemptDelay = duration(t, v)
		default:
			t.Fatalf("unknown key %q", k)
		}
	}
	return c
}

func parseKeys(t *testing.T, words []string) map[string]string {
	kv := map[string]string{}
	for _, w := range words {
		k, v, _ := strings.Cut(w, "=")
		kv[k] = v
	}
	return kv
}

func addresses(list string) (out []netip.Addr) {
	return ips(strings.FieldsFunc(list, func(r rune) bool { return r == ',' })...)
}

// describe formats an action for the scenario files.
func describe(action vrrp.Action) string {
	switch a := action.(type) {
	case vrrp.SendAdvert:
		return fmt.Sprintf("send advert prio %d", a.Priority)
	case vrrp.Become:
		if !a.From.IsValid() {
			return fmt.Sprintf("become %v: %s", a.State, a.Why)
		}
		return fmt.Sprintf("become %v: %s (%v prio %d)", a.State, a.Why, a.From, a.Priority)
	case vrrp.AnnounceAgain:
		return "announce again"
	case vrrp.BadAdvert:
		if !a.Dropped {
			return fmt.Sprintf("tolerate from %v: %s", a.From, a.Details)
		}
		return fmt.Sprintf("drop from %v: %s", a.From, a.Details)
	}
	return fmt.Sprintf("%+v", action)
}

func number(t *testing.T, s string) uint8 {
	n, err := strconv.ParseUint(s, 10, 8)
	if err != nil {
		t.Fatal(err)
	}
	return uint8(n)
}

func duration(t *testing.T, s string) time.Duration {
	d, err := time.ParseDuration(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}
