package web

import (
	"context"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/state"
)

// daemon is a fake daemon with a fixed status and history.
type daemon struct {
	status api.Status
	events []*state.Event
}

// serve serves the pages of a daemon until the test ends, and returns their address. stop stops the daemon alone.
func (d daemon) serve(t *testing.T) (url string, stop func()) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	l, err := api.Listen(socket, api.Access{})
	if err != nil {
		t.Fatal(err)
	}
	h := api.Handlers{}
	api.Handle(h, func(context.Context, api.StatusRequest, api.Progress) (api.Status, error) { return d.status, nil })
	api.Handle(h, func(_ context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
		for _, e := range d.events {
			if e.Seq > r.After {
				if err := r.Each(e, false); err != nil {
					return api.EventsResult{}, err
				}
			}
		}
		return api.EventsResult{}, nil
	})
	ctx, end := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- api.Serve(ctx, l, h, api.Access{}, slog.New(slog.DiscardHandler)) }()
	stop = sync.OnceFunc(func() {
		end()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	web := httptest.NewServer(routes(api.NewClient(socket, func(string) {}), newGuard(Options{Open: true}, nil)))
	t.Cleanup(func() {
		web.Close()
		stop()
	})
	return web.URL, stop
}

// cluster returns what a node of three knows of some groups, each of which moved once, in the last half hour if there are few.
func cluster(groups ...string) daemon {
	now := time.Now()
	d := daemon{status: api.Status{Node: "host1", Version: "1.0", Cluster: "c", Quorum: true}}
	d.status.Health = api.OK
	d.status.Summary = "All groups are served."
	for i, name := range []string{"host1", "host2", "host3"} {
		d.status.Nodes = append(d.status.Nodes, api.NodeStatus{Name: name, Role: "voter", State: "alive", Leader: i == 2, Address: fmt.Sprintf("192.168.1.1%d:7947", i+1), Version: "1.0"})
	}
	for i, name := range groups {
		moved := now.Add(-30*time.Minute + time.Duration(i)*time.Minute)
		g := api.GroupStatus{Name: name, State: api.GroupServing, Holder: "host2", Assigned: "host2", Next: []string{"host3", "host1"}, Addresses: []string{fmt.Sprintf("192.168.%d.%d/24", i/200+1, i%200+20)}, Since: moved, Reason: "host1: lease ended; best priority is 100"}
		for _, n := range d.status.Nodes {
			g.Nodes = append(g.Nodes, api.Candidate{Node: n.Name, Eligible: true, Priority: 100})
		}
		d.status.Groups = append(d.status.Groups, g)
		d.events = append(d.events,
			&state.Event{Seq: uint64(2*i + 1), At: moved, Kind: state.EventHolder, Group: name, From: "host1", Node: "host2", Generation: 5, Reason: g.Reason, Fault: true},
			&state.Event{Seq: uint64(2*i + 2), At: moved.Add(4 * time.Millisecond), Kind: state.EventActive, Group: name, Node: "host2", Generation: 5, Duration: 252 * time.Millisecond})
	}
	return d
}

var tags = regexp.MustCompile(`(?s)<style.*?</style>|<[^>]*>|\s+`)

// read returns the text of a page.
func read(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url) //nolint:noctx // of this test
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(string(body), " "))), " ")
}

// says fails the test unless a page has all texts, in this order.
func says(t *testing.T, page string, texts ...string) {
	t.Helper()
	rest := page
	for _, text := range texts {
		_, after, found := strings.Cut(rest, text)
		if !found {
			t.Fatalf("the page lacks %q, or has it elsewhere:\n%s", text, page)
		}
		rest = after
	}
}

func TestPageOfACluster(t *testing.T) {
	url, stop := cluster("web", "db").serve(t)
	says(t, read(t, url), "As seen by host1", "All groups are served.", "Timeline", "db", "252 ms", "Groups", "web", "host2", "host3, host1", "Nodes", "host3")
	stop()
	time.Sleep(answerAge) // by the clock of a real socket
	says(t, read(t, url), "vipd is not responding on host1", "systemctl status vipd", "Other nodes may have taken over", "Groups", "web")
}

// A group without a successor is listed first.
func TestPageWithoutASuccessor(t *testing.T) {
	d := cluster("web", "db")
	d.status.Groups[1].Next = []string{}
	url, _ := d.serve(t)
	says(t, read(t, url), "Next in line", "db", "host2", "no node", "web", "host2", "host3, host1")
}

// A visitor who chooses an interruption learns how long it took, why, and what else happened.
func TestPageOfAnEvent(t *testing.T) {
	d := cluster("web", "db")
	d.events[0].By = &state.Actor{User: "ann", Node: "host3"}
	d.events = append(d.events, &state.Event{Seq: 5, At: time.Now(), Kind: state.EventActive, Group: "web", Node: "host2", Generation: 5, Duration: 10 * time.Second, Reason: "no majority"})
	url, _ := d.serve(t)
	for _, seq := range []string{"1", "2"} {
		says(t, read(t, url+"/event/"+seq), "web moved from host1 to host2", "252 ms at most", "lease ended", "a command of ann@host3", "ten seconds", "web: host1 → host2", "web is on host2")
	}
	says(t, read(t, url+"/event/5"), "web is on host2, after an interruption of at most 10.0 s: no majority", "Why", "no majority")
	for path, want := range map[string]string{"/event/99": "no such event", "/event/x": "no such event"} {
		says(t, read(t, url+path), want)
	}
}

// Markup in names and reasons is shown as text.
func TestPageEscapes(t *testing.T) {
	d := cluster(`<script>alert("g")</script>`)
	d.status.Groups[0].Reason = "`<b>`"
	d.status.Conditions = condition.List{condition.OfNode(condition.DiskSlow, "host1", "<i>`<u>`")}
	url, _ := d.serve(t)
	says(t, read(t, url), "<i> <u>", `<script>alert("g")</script>`, "<b>")
}
