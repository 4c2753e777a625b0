package hold

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"vipd/cluster/script"
	"vipd/cluster/state"
)

// runScripts runs the scripts for one transition. That of the role comes first, as in keepalived.
func (r *NotifyRunner) runScripts(ctx context.Context, name string, n state.Notify, m transition) {
	problem := ""
	for _, p := range programs(name, n, m) {
		p.Env, p.Unconfined = r.environment(name, m), true // it may mount disks, and start services
		if text := r.run(ctx, name, n.Timeout, m, p); text != "" && problem == "" {
			problem = fmt.Sprintf("%s for %s: %s", p.Path, m.Role, text)
		}
	}
	r.mu.Lock()
	r.setProblem(name, problem)
	r.mu.Unlock()
}

// programs returns the scripts for a transition. The one for all roles gets keepalived's arguments.
func programs(name string, n state.Notify, m transition) []script.Command {
	var list []script.Command
	if own := map[notifyRole]*state.ScriptCheck{roleMaster: n.Master, roleBackup: n.Backup, roleFault: n.Fault, roleStop: n.Stop}[m.Role]; own != nil {
		list = append(list, script.Command{Path: own.Path, Args: own.Args})
	}
	if n.Any != nil {
		args := append(append([]string{}, n.Any.Args...), "INSTANCE", name, string(m.Role), fmt.Sprint(m.Priority))
		list = append(list, script.Command{Path: n.Any.Path, Args: args})
	}
	return list
}

func (r *NotifyRunner) environment(name string, m transition) []string {
	var env []string
	for _, v := range []struct{ name, value string }{
		{"GROUP", name}, {"NODE", r.Self.Node}, {"STATE", string(m.Role)}, {"PREVIOUS", string(m.Previous)},
		{"SERIAL", fmt.Sprint(m.Generation)}, {"REASON", m.Reason}, {"PRIORITY", fmt.Sprint(m.Priority)},
		{"ADDRESSES", m.Addresses}, {"SKIPPED", fmt.Sprint(m.Skipped)},
	} {
		env = append(env, "VIPD_"+v.name+"="+strings.ReplaceAll(v.value, "\x00", " "))
	}
	return env
}

// run runs one script and returns what failed, or "".
func (r *NotifyRunner) run(ctx context.Context, name string, limit time.Duration, m transition, p script.Command) string {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	said, err := r.programs.Exec(ctx, p)
	log := r.Log.With("group", name, "state", string(m.Role), "serial", m.Generation, "script", p.Path,
		"took", time.Since(began).Round(time.Millisecond), "output", said)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		r.Counters.NotifyEnded(name, "timeout")
		err = fmt.Errorf("it took longer than %v and was ended", limit)
	case err == nil:
		r.Counters.NotifyEnded(name, "ok")
		log.Info("a notify script ran")
		return ""
	default:
		r.Counters.NotifyEnded(name, "failed")
	}
	log.Error("a notify script failed", "error", err)
	return script.Summary(err.Error(), said)
}
