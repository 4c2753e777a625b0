package hook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// Handover runs the prepare and release scripts. Package serving decides when.
type Handover struct {
	Node    string // the name of this node
	Log     *slog.Logger
	Scripts script.Executor // must run them under the lease, like [lease.Hooks]
}

// Prepare runs a group's prepare script to completion.
func (h Handover) Prepare(ctx context.Context, g *state.Group, arrival serving.Arrival) error {
	return h.run(ctx, "prepare", g, g.Prepare, fmt.Sprint("VIPD_SERIAL=", arrival.Token), "VIPD_LAST_HOLDER="+arrival.LastHolder)
}

// Release runs a group's release script to completion.
func (h Handover) Release(ctx context.Context, g *state.Group) error {
	return h.run(ctx, "release", g, g.Release, "VIPD_LATE=0")
}

// ReleaseLate is Release for a group that another node may be holding already.
func (h Handover) ReleaseLate(ctx context.Context, g *state.Group) error {
	h.Log = h.Log.With("late", true)
	return h.run(ctx, "release", g, g.Release, "VIPD_LATE=1")
}

func (h Handover) run(ctx context.Context, name string, g *state.Group, hook *state.Hook, env ...string) error {
	command := script.Command{
		Path: hook.Path,
		Args: hook.Args,
		Env:  append(append(groupEnv(h.Node, g), "VIPD_HOOK="+name), env...),
	}
	log := h.Log.With("group", g.Name, "script", hook.Path)
	log.Info(name + " script started")
	start := time.Now()
	output, err := runScript(ctx, h.Scripts.Exec, command, hook.Timeout)
	log = log.With("took", time.Since(start).Round(time.Millisecond), "output", output)
	switch {
	case err == nil:
		log.Info(name + " script succeeded")
		return nil
	case errors.Is(err, script.ErrLeaseEnded):
		log.Warn(name+" script was killed", "reason", err)
		return err
	case ctx.Err() != nil:
		log.Warn(name+" script was killed", "reason", context.Cause(ctx))
		return ctx.Err()
	}
	log.Error(name+" script failed", "error", err)
	return fmt.Errorf("%s: %s", hook.Path, script.Summary(err.Error(), output))
}
