package web

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

// viewport sets the width of the window and the preferred colour scheme.
func viewport(ctx context.Context, width int64, dark bool) error {
	scheme := &emulation.MediaFeature{Name: "prefers-color-scheme", Value: "light"}
	if dark {
		scheme.Value = "dark"
	}
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{scheme}}
	if _, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, media); err != nil {
		return err
	}
	return chromedp.Do(ctx, chromedp.EmulateViewport(width, 900))
}

// The status page follows a cluster through node failures, and the downtime that it shows agrees with a client's.
func TestPage(t *testing.T) {
	s := scenario(t, "")
	c := s.Cluster
	web := harness.Group("web", virtual.String())
	web.Priorities = map[string]int{"node2": 110}
	groups := []state.Group{harness.Group("db", "10.9.0.51"), harness.Group("mail", "10.9.0.52"), web}
	for i := range groups {
		groups[i].Probe = true // Otherwise the page warns that their reachability is not verified.
	}
	_, err := c.Apply(s.Wait(), groups...)
	s.Must(err)
	page := reach(t, c.Nodes[0])
	ctx := browser(t)
	awaitHeading(t, ctx, page, "All 3 groups are served. One node can fail without an outage. "+
		"Only the addresses were tested, not the services.")
	shoot(t, ctx, "healthy", 1200, false)

	client := watch(s)
	s.Must(c.Nodes[1].Host.Cut()) // after kill -9 the kernel would reply until the lease expires
	awaitHeading(t, ctx, "", "node2 has failed. All 3 groups are served. A failure of node1 or node3 would cause an outage.")
	compareOutage(t, ctx, longest(s, client))
	awaitHeading(t, ctx, page, "node2 has failed. All 3 groups are served")
	shoot(t, ctx, "failed", 1200, false)
	shoot(t, ctx, "failed-dark", 800, true)
	shoot(t, ctx, "failed-phone", 390, false)
	s.Must(c.Nodes[2].Kill())
	awaitHeading(t, ctx, "", "node1 has no quorum")
	shoot(t, ctx, "no-quorum", 1200, false)
	s.Must(c.Nodes[0].Kill())
	awaitHeading(t, ctx, "", "node1 has not responded since")
}

// focusOutage moves the focus to the timeline's link to an outage whose end has been recorded. It evaluates to whether
// that link exists.
const focusOutage = `(link => Boolean(link) && (link.focus(), true))(
	[...document.querySelectorAll('.scroll a')].find(a => a.textContent.startsWith('web: down for')))`

// readOutage evaluates to the heading and the downtime on the page of an outage. On other pages the downtime is empty.
const readOutage = `['h1', 'dd strong'].map(selector => document.querySelector(selector)?.textContent ?? '')`

// openOutage opens the page of an outage with the keyboard. It retries, because the page may refresh itself between
// the focus and the key.
func openOutage(ctx context.Context) (heading, downtime string, err error) {
	err = harness.Await(ctx, "the page of the outage is open", func(ctx context.Context) error {
		texts, err := chromedp.Run(ctx, chromedp.Evaluate[[2]string](readOutage))
		if err != nil {
			return err
		}
		heading = texts[0]
		downtime = texts[1]
		if downtime != "" {
			return nil
		}
		focused, err := chromedp.Run(ctx, chromedp.Evaluate[bool](focusOutage))
		if focused {
			// Another key press would restart the navigation, so give it some time.
			err = chromedp.Do(ctx, chromedp.KeyEvent(kb.Enter), chromedp.Sleep(500*time.Millisecond))
		}
		return errors.Join(fmt.Errorf("the heading is %q", heading), err)
	})
	return heading, downtime, err
}

// compareOutage compares the page of an outage with what a client measured.
func compareOutage(t *testing.T, ctx context.Context, seen probe.Outage) {
	t.Helper()
	heading, shown, err := openOutage(ctx)
	if err != nil {
		t.Fatal(err)
	}
	shoot(t, ctx, "interruption", 800, false)
	if want := "web moved from node2 to " + seen.After; heading != want {
		t.Errorf("heading = %q, want %q", heading, want)
	}
	// The daemon counts from the last renewal of the holder, which is up to one interval before the cut.
	const slack = 200 * time.Millisecond // for a busy machine
	bound, err := time.ParseDuration(strings.ReplaceAll(shown, " ", ""))
	if err != nil || bound < seen.Duration-slack || bound > seen.Duration+state.LAN.Renew+slack {
		t.Errorf("the page shows a downtime of at most %q (%v), but a client measured %v", shown, err, seen.Duration)
	}
	t.Logf("%s: downtime at most %s on the page, %v at the client", heading, shown, seen.Duration)
}

// awaitHeading waits until the page's heading contains want. It navigates to url first, unless url is empty.
func awaitHeading(t *testing.T, ctx context.Context, url, want string) {
	t.Helper()
	if url != "" {
		if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		got, err := chromedp.Run(ctx, chromedp.Evaluate[string]("document.querySelector('h1')?.textContent ?? ''"))
		if err == nil && strings.Contains(got, want) {
			return
		}
		if err := errors.Join(err, chromedp.Do(ctx, chromedp.Sleep(50*time.Millisecond))); err != nil {
			t.Fatalf("heading = %q, want it to contain %q: %v", got, want, err)
		}
	}
}
