package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/loop"
)

const watchInterval = time.Second

// Control sequences (ECMA-48 and xterm's private modes) for the alternate screen, without cursor and line wrapping.
const (
	screenBegin = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	screenEnd   = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

func (c *ctl) watchCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "watch",
		Short: "Show the status, and keep it up to date",
		Long: `watch shows the output of vipctl status and the newest events, and updates it every second. Press
Ctrl-C to quit. While vipd restarts, the last known state stays visible, with a note.

If standard output is not a terminal, or if TERM is dumb, watch prints the status once and then one
event per line.`,
		Example: "  vipctl watch\n  vipctl watch >> /var/log/vipd-events",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.format != "table" {
				return usagef("watch has no -o; for programs, use vipctl events --follow -o json")
			}
			if _, rows := terminalSize(c.stdout); rows == 0 || os.Getenv("TERM") == "dumb" {
				return c.watchLines(cmd.Context())
			}
			return c.watchScreen(cmd.Context())
		},
	}
}

func (c *ctl) watchLines(ctx context.Context) error {
	status, err := call(ctx, c, api.StatusRequest{})
	if err != nil {
		return err
	}
	p := paintFor(c.stdout)
	if _, err := fmt.Fprintln(c.stdout, statusView{Status: status, paint: p, now: time.Now()}.String()); err != nil {
		return err
	}
	return c.events(ctx, api.EventsRequest{Follow: true}, recentEvents)
}

// watchScreen updates the screen until ctx ends.
func (c *ctl) watchScreen(ctx context.Context) error {
	quiet := *c // Progress messages would garble the screen.
	quiet.stderr = io.Discard
	view := statusView{paint: paintFor(c.stdout)}
	var history api.EventList
	for first := true; ; first = false {
		err := quiet.refresh(ctx, &view, &history)
		restarting := !first && errors.Is(err, api.ErrUnreachable)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !restarting:
			return err
		case first:
			fmt.Fprint(c.stdout, screenBegin)
			defer fmt.Fprint(c.stdout, screenEnd)
		}
		text := view.String()
		if err != nil {
			text = view.paint.bad("vipd is not responding; this is the last known state") + "\n" + text
		}
		if len(history.Events) > 0 {
			text += "\n" + historyText(history, view.paint)
		}
		_, rows := terminalSize(c.stdout)
		fmt.Fprint(c.stdout, frame(text, rows))
		loop.Sleep(ctx, watchInterval)
	}
}

// refresh fetches the status and the newest events.
func (c *ctl) refresh(ctx context.Context, view *statusView, history *api.EventList) error {
	view.now = time.Now()
	status, err := call(ctx, c, api.StatusRequest{})
	if err != nil {
		return err
	}
	view.Status = status
	if status.Cluster == "" {
		*history = api.EventList{}
		return nil
	}
	var after uint64
	if len(history.Events) > 0 {
		// Fetch the visible events again, because a node that returns adds the cause of its failure to them.
		after = history.Events[0].Seq - 1
	}
	events, err := c.pastEvents(ctx, api.EventsRequest{After: after}, recentEvents)
	if err == nil {
		*history = events
	}
	return err
}

// frame returns the control sequences that replace the previous text. If the text is too long, the end of the
// status is cut, so that the newest events below it stay visible.
func frame(text string, rows int) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if over := len(lines) - rows; over > 0 {
		head := max(rows-recentEvents, 0)
		lines = append(lines[:head:head], lines[head+over:]...)
	}
	return "\x1b[H" + strings.Join(lines, "\x1b[K\r\n") + "\x1b[K\x1b[J"
}
