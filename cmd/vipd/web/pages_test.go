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
	"vipd/cluster/core/state"
)

// daemon is a fake daemon with a fixed status and history.
type daemon struct {
	status api.Status
	events []*state.Event
}

// listen serves the daemon's socket until the test ends or stop is called.
func (d *daemon) listen(t *testing.T) (client *api.Client, stop func()) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	l, err := api.Listen(socket, api.Access{})
	if err != nil {
		t.Fatal(err)
	}
	h := api.Handlers{}
	api.Handle(h, func(context.Context, api.StatusRequest, api.Progress) (api.Status, error) { return d.status, nil })
	api.Handle(h, func(context.Context, api.ChecksRequest, api.Progress) (api.CheckList, error) {
		results := []api.CheckResult{{Node: "host1", State: "ok"}, {Node: "host2", State: "failing", Text: "connection refused"}}
		return api.CheckList{Checks: []api.CheckStatus{{Name: "nginx", What: "tcp 127.0.0.1:80", Nodes: results}}}, nil
	})
	api.Handle(h, func(_ context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
		for _, e := range d.events {
			if err := r.Each(e, false); err != nil {
				return api.EventsResult{}, err
			}
		}
		return api.EventsResult{}, nil
	})
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- api.Serve(ctx, l, h, api.Access{}, slog.New(slog.DiscardHandler)) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return api.NewClient(socket, func(string) {}), stop
}

// serve serves the pages of the daemon until the test ends, and returns their URL.
func (d *daemon) serve(t *testing.T) string {
	t.Helper()
	client, _ := d.listen(t)
	server := httptest.NewServer(routes(client, newGuard(Options{Open: true}, nil)))
	t.Cleanup(server.Close)
	return server.URL
}

// newDaemon returns a member of a cluster of three nodes. Each group has failed over from host1 to host2.
func newDaemon(groups ...string) *daemon {
	d := &daemon{status: api.Status{
		Node: "host1", Version: "1.0", Cluster: "c", Index: 1, Quorum: true, Health: api.OK, Summary: "All groups are served.",
	}}
	var candidates []api.Candidate
	for _, name := range []string{"host1", "host2", "host3"} {
		d.status.Nodes = append(d.status.Nodes, api.NodeStatus{Name: name, Role: "voter", State: api.Alive})
		candidates = append(candidates, api.Candidate{Node: name, Eligible: true, Priority: 100})
	}
	const reason = "host1 stopped responding"
	for i, name := range groups {
		movedAt := time.Now().Add(time.Duration(i-30) * time.Minute)
		d.status.Groups = append(d.status.Groups, api.GroupStatus{
			Name: name, State: api.GroupServing, Holder: "host2", Assigned: "host2", Since: movedAt, Reason: reason,
			Next: []string{"host3", "host1"}, Addresses: []string{fmt.Sprintf("192.168.1.%d/24", 20+i)}, Nodes: candidates,
		})
		d.events = append(d.events, &state.Event{
			Seq: uint64(i + 1), At: movedAt, Kind: state.EventHolder, Group: name, From: "host1", Node: "host2",
			Reason: reason, ServedAt: movedAt.Add(4 * time.Millisecond), Duration: 252 * time.Millisecond,
		})
	}
	return d
}

var markup = regexp.MustCompile(`(?s)<style.*?</style>|<[^>]*>`)

// visibleText returns an HTML document without its markup.
func visibleText(document string) string {
	return strings.Join(strings.Fields(html.UnescapeString(markup.ReplaceAllString(document, " "))), " ")
}

// read returns the visible text of the page at a URL.
func read(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url) // The server belongs to this test.
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return visibleText(string(body))
}

// statusText returns the visible text of the status page for a snapshot.
func statusText(s snapshot) string { return visibleText(fmt.Sprint(newStatusPage(s, "").document())) }

// assertInOrder fails the test unless a page contains all texts, in this order.
func assertInOrder(t *testing.T, page string, texts ...string) {
	t.Helper()
	rest := page
	for _, text := range texts {
		_, after, found := strings.Cut(rest, text)
		if !found {
			t.Fatalf("the page lacks %q, or has it too early:\n%s", text, page)
		}
		rest = after
	}
}

func TestStatusPage(t *testing.T) {
	assertInOrder(t, read(t, newDaemon("web", "db").serve(t)),
		"As seen by host1", "All groups are served.", "Timeline", "db", "252 ms",
		"Groups", "web", "host2", "host3, host1", "Checks", "connection refused", "Nodes", "host3")
}

func TestStatusPageWithoutDaemon(t *testing.T) {
	client, stop := newDaemon("web").listen(t)
	before := fetchSnapshot(t.Context(), client, snapshot{})
	stop()
	assertInOrder(t, statusText(fetchSnapshot(t.Context(), client, before)),
		"vipd is not responding on host1", "systemctl status vipd", "Other nodes may have taken over", "Groups", "web unknown")
}

// The new holder adds the downtime to the event of a failover a moment after the page may have read that event.
func TestStatusPageShowsDowntimeThatIsRecordedLater(t *testing.T) {
	early := newDaemon("web")
	early.events[0].ServedAt = time.Time{}
	early.events[0].Duration = 0
	client, _ := early.listen(t)
	before := fetchSnapshot(t.Context(), client, snapshot{})

	late := newDaemon("web")
	late.status.Index++
	client, _ = late.listen(t)
	assertInOrder(t, statusText(fetchSnapshot(t.Context(), client, before)), "Timeline", "252 ms")
}

func TestGroupWithoutSuccessorIsListedFirst(t *testing.T) {
	d := newDaemon("web", "db")
	d.status.Groups[1].Next = []string{}
	assertInOrder(t, read(t, d.serve(t)), "Next in line", "db", "host2", "no node", "web", "host2", "host3, host1")
}

func TestEventPage(t *testing.T) {
	d := newDaemon("web")
	d.events[0].By = &state.Actor{User: "ann", Node: "host3"}
	d.events = append(d.events, &state.Event{
		Seq: 2, At: time.Now(), Kind: state.EventActive, Group: "web", Node: "host2", Reason: "the cluster lost quorum",
	})
	url := d.serve(t)
	assertInOrder(t, read(t, url+"/event/1"),
		"web moved from host1 to host2", "at most 252 ms", "host1 stopped responding", "ann@host3", "web: host1 → host2")
	assertInOrder(t, read(t, url+"/event/2"), "served again by host2", "Downtime unknown", "the cluster lost quorum")
	assertInOrder(t, read(t, url+"/event/99"), "no such event")
	assertInOrder(t, read(t, url+"/event/x"), "no such event")
}

func TestMarkupInNamesAndReasonsIsEscaped(t *testing.T) {
	d := newDaemon(`<script>alert("g")</script>`)
	d.status.Groups[0].Reason = "`<b>`"
	d.status.Conditions = condition.List{condition.OfNode(condition.DiskSlow, "host1", "<i>`<u>`")}
	assertInOrder(t, read(t, d.serve(t)), "<i> <u>", `<script>alert("g")</script>`, "<b>")
}
