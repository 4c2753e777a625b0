package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/status/overview"
)

// recentEvents is the number of past events that --follow and watch show by default.
const recentEvents = 10

// reconnectDelay is the interval between attempts to reach a daemon that is not responding.
const reconnectDelay = time.Second

func (c *ctl) eventsCommand() *cobra.Command {
	var r api.EventsRequest
	var since string
	last := -1
	cmd := &cobra.Command{
		Use:        "events",
		SuggestFor: []string{"history"},
		Short:      "Show the history of the cluster, and follow new events",
		Long: `events shows the history of the cluster, oldest first. The history is replicated, so every node has
the same events, including those from its own downtime. About the last thousand events are kept. The
kinds are:

  holder               a group moved to another node, with the reason and an upper bound of the downtime
  active               a group is served again after an outage that ended without a move
  drill                vipctl drill simulated a failure
  lost, returned       a node was declared failed, or came back without a restart of its daemon
  stopped, started     a node's daemon stopped or started
  failing, recovered   a check, interface, link or group on a node changed its state. Frequent changes are recorded
                       less and less often
  elected              a node became the leader
  created              the cluster was created
  joined, promoted, demoted, leaving, removed
                       the membership changed
  recovery             vipctl recover rebuilt the cluster from one node
  version              all members now support a newer command version
  applied, profile, drained, undrained, paused, resumed, role, voters, secret, token
                       an operator changed the cluster; the user and the node follow in brackets
  hold                 an operator ran vipctl restart-hold
  command              an operator ran a command that affected only one host

The cause of a node's failure is unknown at first. When the node returns, it reports what happened,
such as a reboot, a stalled daemon or a partition. events and vipctl why then show that as the cause
of the failover. In JSON, the cause is in the field "why", with durations in nanoseconds:
{"cause": "stalled", "node": "n1", "for": 500000000}

--follow prints new events until you press Ctrl-C, even across a restart of vipd. With -o json it
prints one event per line. The field "seq" increases with each event, though not always by one, and
is the same on all nodes. To resume, pass the last seq that you saw to --after. The field "missed"
then says whether events were discarded in between.`,
		Example: `  vipctl events --since 10m
  vipctl events --group web --last 5
  vipctl events --follow -o json | jq -c 'select(.kind == "holder")'`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			r.Since, err = parseSince(since, time.Now())
			if err != nil {
				return err
			}
			unbounded := last < 0 && since == "" && r.After == 0
			if r.Follow && unbounded {
				last = recentEvents
			}
			return c.events(cmd.Context(), r, last)
		},
	}
	flags := cmd.Flags()
	flags.BoolVarP(&r.Follow, "follow", "f", false, "keep printing new events")
	flags.StringVar(&since, "since", "", "only events since this time: 10m (ago) or 2006-01-02T15:04:05Z")
	flags.Uint64Var(&r.After, "after", 0, "only events after the one with this `seq`")
	flags.IntVar(&last, "last", -1, "only this many of the newest events; -1: all, or the last 10 with --follow")
	flags.StringVar(&r.Group, "group", "", "only events of this group")
	flags.StringVar(&r.Node, "node", "", "only events of this node")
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

// events prints the last matching events, or all if last is negative. With r.Follow it then prints new ones.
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
	show := func(e api.ListedEvent) error {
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

func (c *ctl) pastEvents(ctx context.Context, r api.EventsRequest, last int) (api.EventList, error) {
	list := api.EventList{Events: []api.ListedEvent{}}
	r.Follow = false
	r.Each = func(e *state.Event, missed bool) error {
		list.Events = append(list.Events, api.ListedEvent{Event: e, Missed: missed})
		if last >= 0 && len(list.Events) > last {
			list.Events = list.Events[1:]
		}
		return nil
	}
	result, err := call(ctx, c, r)
	list.Last = result.Last
	return list, err
}

// follow calls show for the events after r.After until ctx ends. It continues when the daemon restarts.
func (c *ctl) follow(ctx context.Context, r api.EventsRequest, show func(api.ListedEvent) error) error {
	warned := false // about the current outage of the daemon
	r.Follow = true
	r.Since = time.Time{}
	r.Each = func(e *state.Event, missed bool) error {
		r.After = e.Seq
		warned = false
		return show(api.ListedEvent{Event: e, Missed: missed})
	}
	client := c.client(func(string) {})
	for {
		_, err := api.Call(ctx, client, r)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, api.ErrUnreachable) {
			return err
		}
		if !warned {
			fmt.Fprintln(c.stderr, "vipctl: vipd is not responding; waiting for it to return")
			warned = true
		}
		if !loop.Sleep(ctx, reconnectDelay) {
			return nil
		}
	}
}

func historyText(list api.EventList, p paint) string {
	if len(list.Events) == 0 {
		return "No matching events.\n"
	}
	// A failover reaches the history only after an election, and so after events that happened later.
	byTime := func(a, b api.ListedEvent) int { return a.At.Compare(b.At) }
	var b strings.Builder
	for _, e := range slices.SortedStableFunc(slices.Values(list.Events), byTime) {
		b.WriteString(eventLine(e, p))
	}
	return b.String()
}

func eventLine(e api.ListedEvent, p paint) string {
	line := fmt.Sprintf("%s  %-9s  %s",
		e.At.Local().Format("2006-01-02 15:04:05.000"), e.Kind, overview.EventText(e.Event))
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
