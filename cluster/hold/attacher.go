package hold

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"reflect"
	"strings"
	"sync"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// Attacher has the network around the hosts, such as a cloud's, send a group's packets to this host while the group is here.
// It calls the group's `attach` script again and again: to ask where the network sends the packets, and to change that if
// necessary. One call after a takeover is not enough: a late call of the former holder may undo it.
type Attacher struct {
	health.Base
	programs  *script.Runner
	addresses *Reconciler
	wake      chan struct{}
	attached  map[string]attached // by group

	mu       sync.Mutex
	problems map[string]health.AttachFailure
}

// attached is a group for which the script is called.
type attached struct {
	*state.Group
	end context.CancelFunc
}

// NewAttacher returns an Attacher. It starts nothing.
func NewAttacher(b health.Base, programs *script.Runner, addresses *Reconciler) *Attacher {
	return &Attacher{
		Base: b, programs: programs, addresses: addresses, attached: map[string]attached{}, problems: map[string]health.AttachFailure{},
		wake: loop.Subscribe(b.Raft.Commits().Later(), addresses.Changed.Later()),
	}
}

// Run calls the scripts of the groups that are here until ctx ends. No script runs any more when it returns.
func (a *Attacher) Run(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	loop.Run(ctx, a.wake, func() time.Duration {
		here, groups := map[string]*state.Group{}, a.Raft.View().Groups
		for name := range a.addresses.Active().Groups {
			if g := groups[name]; g != nil && g.Attach != nil {
				here[name] = g
			}
		}
		a.follow(ctx, &calls, here)
		return time.Hour
	})
	return nil
}

// follow begins to call the scripts of groups that came, and ends those of groups that left or changed.
func (a *Attacher) follow(ctx context.Context, calls *sync.WaitGroup, here map[string]*state.Group) {
	for name, was := range a.attached {
		if !reflect.DeepEqual(was.Group, here[name]) {
			was.end()
			a.report(context.Background(), name, nil)
			delete(a.attached, name)
		}
	}
	for name, g := range here {
		if _, runs := a.attached[name]; !runs {
			life, end := context.WithCancel(ctx)
			a.attached[name] = attached{g, end}
			calls.Go(func() { a.keep(life, g) })
		}
	}
}

// The pause between two calls grows from shortestPause to longestPause. So a late call of the former holder is undone soon,
// and a cloud that limits calls is rarely asked later.
const (
	shortestPause = time.Second
	longestPause  = time.Minute
)

// keep has the network send a group's packets here until ctx ends.
func (a *Attacher) keep(ctx context.Context, g *state.Group) {
	since := time.Time{}
	for pause := shortestPause; ; pause = min(2*pause, longestPause) {
		problem := a.agree(ctx, g)
		switch {
		case problem == nil:
			since = time.Time{}
		case since.IsZero(): // clouds take a moment to do as they are told
			since, pause, problem = time.Now(), shortestPause, nil
		default:
			problem.Since = since
		}
		a.report(ctx, g.Name, problem)
		if !loop.Sleep(ctx, pause) {
			return
		}
	}
}

// agree asks whether the network sends the group's packets here. If not, it tells the network to, and returns what was wrong.
func (a *Attacher) agree(ctx context.Context, g *state.Group) *health.AttachFailure {
	why, exit := a.call(ctx, g, "check")
	if why == "" {
		return nil
	}
	if refused, _ := a.call(ctx, g, "attach"); refused != "" {
		why = refused
	}
	return &health.AttachFailure{Why: why, Unsure: exit != 1}
}

// attachTimeout is how long one call of a script may take.
const attachTimeout = 30 * time.Second

// call runs a group's script, and returns what failed, or "", and its exit status.
func (a *Attacher) call(ctx context.Context, g *state.Group, verb string) (problem string, exit int) {
	ctx, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	said, err := a.programs.Exec(ctx, script.Command{
		Path: g.Attach.Path, Args: append(g.Attach.Args[:len(g.Attach.Args):len(g.Attach.Args)], verb),
		Env: []string{"VIPD_GROUP=" + g.Name, "VIPD_NODE=" + a.Self.Node, "VIPD_INTERFACE=" + g.Addresses[0].Interface, "VIPD_ADDRESSES=" + addressList(g)},
	})
	if err == nil {
		return "", 0
	}
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		exit = failed.ExitCode()
	} else if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("it took longer than %v and was ended", attachTimeout)
	}
	return fmt.Sprintf("%s %s: %s", g.Attach.Path, verb, script.Summary(err.Error(), said)), exit
}

// addressList returns the addresses of a group as scripts get them.
func addressList(g *state.Group) string {
	list := make([]string, len(g.Addresses))
	for i, address := range g.Addresses {
		list[i] = address.Prefix.String()
	}
	return strings.Join(list, " ")
}

// report notes why the network does not send a group here; nil: it does. It does nothing after ctx has ended.
func (a *Attacher) report(ctx context.Context, name string, now *health.AttachFailure) {
	a.mu.Lock()
	defer a.mu.Unlock()
	was, fails := a.problems[name]
	switch {
	case ctx.Err() != nil, now == nil && !fails, now != nil && *now == was:
		return
	case now == nil:
		delete(a.problems, name)
		a.Log.Info("the network sends a group here", "group", name)
	default:
		a.problems[name] = *now
		a.Log.Error("the network may not send a group here", "group", name, "error", now.Why)
	}
	a.Reports.Outdated.Notify()
}

// AddTo adds the problems to a report. It names all groups, but the texts of hundreds would not fit.
func (a *Attacher) AddTo(report *health.Report) {
	a.mu.Lock()
	defer a.mu.Unlock()
	report.AttachFailed = health.FirstFew(a.problems)
	for name, u := range a.problems {
		if _, has := report.AttachFailed[name]; !has {
			u.Why = "its script `attach` fails, as the holder's log says"
			report.AttachFailed[name] = u
		}
	}
}
