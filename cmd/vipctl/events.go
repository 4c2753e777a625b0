package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/overview"
	"vipd/cluster/state"
)

// followedBefore is the default number of earlier events that --follow shows.
const followedBefore = 10

// reconnectDelay is the delay before contacting a daemon again that does not answer.
const reconnectDelay = time.Second

func (c *ctl) eventsCommand() *cobra.Command {
	var r api.EventsRequest
	var since, picture string
	last := -1
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Show the history of the cluster, and follow new events",
		Long: `events shows the history of the cluster, oldest first. The history is replicated: every node has the same one,
including events from the time when it was off. About the last thousand events are kept.

  holder               a group got a new holder, with the reason and the operator, if any
  active               a node has added the addresses. The time is the longest possible interruption before: since
                       the last message from the old holder, or since there was no majority any more
  lost, stopped, started   a majority of the voters does not hear a node any more; its daemon stopped; it started
  returned             a majority hears a node again that had not stopped. It says what had kept it away
  failing, recovered   a check, interface, link or group on a node. Frequent changes are reported less often, with
                       their number
  leads, promoted, demoted, joined, leaving, removed, founded    changes of members and of their roles
  applied, profile, drained, undrained, paused, resumed, role, voters, hold, secret, token, done    commands: for the
                       specification, the lease's timing, a drain, a pause, a role, the number of voters, a
                       restart-hold, a rotation of the secret, a join token, and those for a single node

For a command, the user and the node are in brackets.

When a node falls silent, only that is known at first. When it is back, it says why: its host or its vipd was down, its
vipd was held up, it was cut off. From then on that is the reason of its groups' moves, here and in vipctl why. With
-o json, "why" has the same for programs: {"cause": "stalled", "node": "n1", "for": 500000000}, in nanoseconds.

--follow continues with new events until Ctrl-C, even if vipd restarts. With -o json it prints one event per line. SEQ
is the field "seq" in JSON. It increases with each event, not always by one, and is the same on all nodes. A program
can continue with --after and the last seq that it has seen. "missed" then tells whether older events were deleted
in between.

--svg draws a row for each group, coloured by holder, and red for as long as nobody answered. A thin mark is a move
that took less than 50 ms. Every browser shows the file.

Programs can also use the socket directly: POST /v1/events with {"follow": true, "after": SEQ}. Each line of the
response is {"event": {...}}, with "missed": true if older events were deleted.`,
		Example: "  vipctl events --since 10m\n  vipctl events --since 2h --svg outage.svg\n  vipctl events --group web --last 5\n  vipctl events --follow -o json | jq -c 'select(.kind == \"holder\")'\n" +
			"  curl -sN --unix-socket /run/vipd/vipd.sock -d '{\"follow\":true}' http://vipd/v1/events",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if r.Since, err = parseSince(since, time.Now()); err != nil {
				return err
			}
			if picture != "" {
				return c.drawEvents(cmd.Context(), r, picture)
			}
			if last < 0 && r.Follow && since == "" && r.After == 0 {
				last = followedBefore
			}
			return c.events(cmd.Context(), r, last)
		},
	}
	flags := cmd.Flags()
	flags.BoolVarP(&r.Follow, "follow", "f", false, "continue with new events")
	flags.StringVar(&since, "since", "", "only events since this time: 10m (ago) or 2006-01-02T15:04:05Z")
	flags.Uint64Var(&r.After, "after", 0, "only events after the one with this SEQ")
	flags.IntVar(&last, "last", -1, "only this many of the newest events; -1: all, or the last 10 with --follow")
	flags.StringVar(&r.Group, "group", "", "only events of this group")
	flags.StringVar(&r.Node, "node", "", "only events of this node")
	flags.StringVar(&picture, "svg", "", "write a picture of who held what to this file instead; -: to the standard output")
	return cmd
}

// parseSince parses a time, or a duration before now.
func parseSince(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, usagef("--since must be a duration, such as 10m, or a time, such as 2006-01-02T15:04:05Z")
	}
	return t, nil
}

// shownEvent is an event in the output of -o json.
type shownEvent struct {
	*state.Event
	Missed bool `json:"missed,omitempty"` // older events before this one were deleted
}

// eventList is the output of events without --follow.
type eventList struct {
	Events []shownEvent `json:"events"`
	Last   uint64       `json:"last"` // the newest event of all, for --after
}

// events prints past events, and then new ones if requested.
func (c *ctl) events(ctx context.Context, r api.EventsRequest, last int) error {
	if r.Follow && c.format == "yaml" {
		return usagef("--follow supports the formats table and json, not yaml")
	}
	list, err := c.pastEvents(ctx, r, last)
	if err != nil {
		return err
	}
	p := paintFor(c.stdout)
	if !r.Follow {
		return c.print(list, func() string { return historyText(list, p) })
	}
	show := func(e shownEvent) error {
		text := eventLine(e, p)
		if c.format == "json" {
			line, err := json.Marshal(e)
			if err != nil {
				return err
			}
			text = string(line) + "\n"
		}
		_, err := fmt.Fprint(c.stdout, text)
		return err
	}
	for _, e := range list.Events {
		if err := show(e); err != nil {
			return err
		}
	}
	r.After = list.Last
	return c.follow(ctx, r, show)
}

func (c *ctl) pastEvents(ctx context.Context, r api.EventsRequest, last int) (eventList, error) {
	list := eventList{Events: []shownEvent{}}
	r.Follow = false
	r.Each = func(e *state.Event, missed bool) error {
		list.Events = append(list.Events, shownEvent{e, missed})
		if last >= 0 && len(list.Events) > last {
			list.Events = list.Events[1:]
		}
		return nil
	}
	result, err := ask(ctx, c, r)
	list.Last = result.Last
	return list, err
}

// follow calls show for the events after r.After until ctx ends. It continues when the daemon restarts.
func (c *ctl) follow(ctx context.Context, r api.EventsRequest, show func(shownEvent) error) error {
	away := false
	r.Follow, r.Since = true, time.Time{}
	r.Each = func(e *state.Event, missed bool) error {
		r.After, away = e.Seq, false
		return show(shownEvent{e, missed})
	}
	client := c.client(func(string) {})
	for ; ; away = true {
		_, err := api.Call(ctx, client, r)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, api.ErrUnreachable) {
			return err
		}
		if !away {
			fmt.Fprintln(c.stderr, "vipctl: vipd does not answer; waiting until it returns")
		}
		if !loop.Sleep(ctx, reconnectDelay) {
			return nil
		}
	}
}

func historyText(list eventList, p paint) string {
	if len(list.Events) == 0 {
		return "No such events.\n"
	}
	var b strings.Builder
	for _, e := range list.Events {
		b.WriteString(eventLine(e, p))
	}
	return b.String()
}

func eventLine(e shownEvent, p paint) string {
	line := fmt.Sprintf("%s  %-9s  %s", e.At.Local().Format("2006-01-02 15:04:05.000"), e.Kind, overview.EventText(e.Event))
	switch {
	case e.Kind == state.EventLost, e.Kind == state.EventFailing, e.Kind == state.EventHolder && e.Node == "":
		line = p.bad(line)
	case e.Kind == state.EventHolder, e.Kind == state.EventActive:
		line = p.head(line)
	}
	if e.Missed {
		line = p.warn("(older events before this one were deleted)") + "\n" + line
	}
	return line + "\n"
}

// pictureWidth is the width of the time axis in pixels.
const pictureWidth = 1200

// drawEvents writes a picture of who held which group when, as SVG.
func (c *ctl) drawEvents(ctx context.Context, r api.EventsRequest, path string) error {
	status, err := ask(ctx, c, api.StatusRequest{})
	if err != nil {
		return err
	}
	list, err := c.pastEvents(ctx, api.EventsRequest{}, -1) // also the older ones: they say who held a group before
	if err != nil {
		return err
	}
	var events []*state.Event
	for _, e := range list.Events {
		events = append(events, e.Event)
	}
	now := time.Now()
	from := r.Since
	if len(events) > 0 && from.Before(events[0].At) {
		from = events[0].At
	}
	groups := slices.DeleteFunc(status.Groups, func(g api.GroupStatus) bool { return r.Group != "" && r.Group != g.Name })
	if len(groups) == 0 {
		return fmt.Errorf("there is no group to draw; `vipctl status` lists them")
	}
	keys := overview.NodeKeys(status.Nodes)
	chart := overview.Chart{From: from, To: now, Width: pictureWidth,
		Caption: fmt.Sprintf("Who held which group from %s to %s. Red: nobody answered, for that long at most.", from.Local().Format(time.DateTime), now.Local().Format(time.DateTime))}
	for _, g := range overview.GroupHistories(groups, events, from, now) {
		chart.Rows = append(chart.Rows, g.Row(keys, nil))
	}
	if path == "-" {
		_, err = fmt.Fprint(c.stdout, chart.SVG())
		return err
	}
	return os.WriteFile(path, []byte(chart.SVG()), 0o644)
}
