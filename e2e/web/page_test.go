package web

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

// look sets the size of the window, and whether the visitor prefers dark pages.
func look(width int64, dark bool) chromedp.Action {
	scheme := "light"
	if dark {
		scheme = "dark"
	}
	return chromedp.Tasks{
		chromedp.EmulateViewport(width, 900),
		emulation.SetEmulatedMedia().WithFeatures([]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}),
	}
}

// The page says what is wrong with a cluster, and what is not. What it says of a failover is what a client of the address has seen.
func TestPage(t *testing.T) {
	s := scenario(t, "")
	c := s.Cluster
	web := harness.Group("web", virtual.String())
	web.Priorities = map[string]int{"node2": 110}
	groups := []state.Group{harness.Group("db", "10.9.0.51"), harness.Group("mail", "10.9.0.52"), web}
	for i := range groups {
		groups[i].Probe = true // Otherwise the page says that their reachability is not verified.
	}
	_, err := c.Apply(s.Wait(), groups...)
	s.Must(err)
	page := reach(t, c.Nodes[0])
	ctx := browser(t)
	awaitHeading(t, ctx, page, "All 3 groups are served. One node can fail without an outage.")
	shoot(t, ctx, "well", 1200, false)

	client := watch(s)
	s.Must(c.Nodes[1].Host.Cut()) // after kill -9 the kernel would answer until the lease is over
	awaitHeading(t, ctx, "", "All 3 groups are served. node2 has failed. A failure of node1 or node3 would cause an outage.")
	compare(t, ctx, longest(s, client))
	awaitHeading(t, ctx, page, "All 3 groups are served. node2 has failed")
	shoot(t, ctx, "failed", 1200, false)
	shoot(t, ctx, "failed-dark", 800, true)
	shoot(t, ctx, "failed-phone", 390, false)
	s.Must(c.Nodes[2].Kill())
	awaitHeading(t, ctx, "", "node1 has no quorum")
	shoot(t, ctx, "no-majority", 1200, false)
	s.Must(c.Nodes[0].Kill())
	awaitHeading(t, ctx, "", "node1 has not responded since")
}

// chooseSilence moves the focus to the mark of an interruption, once it is there.
const chooseSilence = `(mark => mark && (mark.focus(), true))([...document.querySelectorAll('.scroll a')].find(a => a.textContent.startsWith('web: nobody')))`

// compare follows the mark of an interruption, by the keyboard, to the page of an interruption, and compares that with what a client has seen.
func compare(t *testing.T, ctx context.Context, seen probe.Outage) {
	t.Helper()
	var heading, shown string
	if err := chromedp.Run(ctx, chromedp.Poll(chooseSilence, nil, chromedp.WithPollingTimeout(20*time.Second)), chromedp.KeyEvent(kb.Enter),
		chromedp.WaitVisible("dl"), chromedp.Text("h1", &heading), chromedp.Text("dd strong", &shown)); err != nil {
		t.Fatal(err)
	}
	shoot(t, ctx, "interruption", 800, false)
	if want := "web moved from node2 to " + seen.After; heading != want {
		t.Errorf("the page says %q, want %q", heading, want)
	}
	// The daemon counts from the last renewal of the holder, which is up to a tenth of a second before the cut.
	const probing, renewal = 20 * time.Millisecond, 150 * time.Millisecond
	if most, err := time.ParseDuration(strings.ReplaceAll(shown, " ", "")); err != nil || most < seen.Duration-probing || most > seen.Duration+renewal {
		t.Errorf("the page says that nobody answered for at most %q (%v); a client had no answer for %v", shown, err, seen.Duration)
	}
	t.Logf("%s; at most %s, by a client %v", heading, shown, seen.Duration)
}

// awaitHeading opens a page, unless it is open, and waits until it says something by itself.
func awaitHeading(t *testing.T, ctx context.Context, url, want string) {
	t.Helper()
	var got string
	open := chromedp.Tasks{}
	if url != "" {
		open = append(open, chromedp.Navigate(url))
	}
	err := chromedp.Run(ctx, open, chromedp.ActionFunc(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		for {
			if err := chromedp.Evaluate("document.querySelector('h1')?.textContent ?? ''", &got).Do(ctx); err != nil || strings.Contains(got, want) {
				return err
			}
			if err := chromedp.Sleep(50 * time.Millisecond).Do(ctx); err != nil {
				return err
			}
		}
	}))
	if err != nil {
		t.Fatalf("waiting until the page says %q: %v; it says %q", want, err, got)
	}
}
