package importer

import (
	"os/user"
	"strings"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// notifyScripts maps each notify keyword of an instance or sync group to its script.
type notifyScripts map[string]*notifyScript

// notifyScript is a notify directive and the program that it runs.
type notifyScript struct {
	*directive
	program
	// subject is what keepalived passes to a `notify` script before the state: "INSTANCE name" or "GROUP name".
	subject string
}

// addNotify adds the notify keywords, which instances and sync groups share.
func addNotify(t table) {
	keys := map[string]string{
		"notify_master": "master",
		"notify_backup": "backup",
		"notify_fault":  "fault",
		"notify_stop":   "stop",
		"notify":        "any",
	}
	for name, key := range keys {
		t[name] = keyword{
			verdict: Translated, text: "becomes `notify: {" + key + ": ...}` of the group", read: (*reader).notifyScript,
		}
	}
	t.addAll(Unsupported, "vipd has no hook for this event; follow `vipctl events`", "notify_master_rx_lower_pri",
		"notify_priority_changes", "notify_deleted")
}

// notifyScript reads "notify COMMAND [USER [GROUP]]" or one of its variants.
func (r *reader) notifyScript(d *directive) {
	if r.tracker.notify[d.words[0]] != nil {
		r.warnIgnored(d, "keepalived uses only the first %s", d.words[0])
		return
	}
	command, who, ok := r.command(d)
	switch {
	case !ok:
		return
	case len(who) > 0 && !isUser(who[0]):
		d.setVerdict(Unsupported,
			"keepalived treats %s as a user name and runs no script, because there is no such user here; "+
				"if the user exists on your hosts, or this is an argument, add the script to the group's notify by hand",
			strings.Join(who, " "))
		r.warn(d.line, "%s: %s", d.line.text, d.Text)
		return
	}
	if len(who) > 0 {
		r.warnOfUser(d, who[0])
	}
	p := program{validName(r.tracker.name + "-" + d.words[0]), map[string][]string{r.node: command}}
	p.noteWrapper(d)
	r.tracker.notify[d.words[0]] = &notifyScript{d, p, r.tracker.kind + " " + r.tracker.name}
}

// isUser reports whether a user exists. keepalived_script is assumed to exist on keepalived's hosts.
func isUser(name string) bool {
	_, err := user.Lookup(name)
	return err == nil || name == "keepalived_script"
}

// state returns the group's notify section, or nil if there are no scripts.
func (n notifyScripts) state() *state.Notify {
	if len(n) == 0 {
		return nil
	}
	script := func(keyword string) *state.ScriptCheck {
		if s := n[keyword]; s != nil {
			return s.script()
		}
		return nil
	}
	return &state.Notify{
		Master:  script("notify_master"),
		Backup:  script("notify_backup"),
		Fault:   script("notify_fault"),
		Stop:    script("notify_stop"),
		Any:     script("notify"),
		Timeout: spec.DefaultNotifyTimeout,
	}
}
