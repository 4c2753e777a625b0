package history

import (
	"cmp"
	"fmt"
	"strings"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
)

// failures maps each subject that fails on a node, such as "check nginx", to a message.
type failures map[string]string

// add ignores an empty message.
func (f failures) add(subject, message string) {
	if message != "" {
		f[subject] = message
	}
}

func (f failures) addAll(kind string, messages map[string]string) {
	for name, message := range messages {
		f.add(kind+" "+name, message)
	}
}

// failuresOf returns what fails on a node according to its report and to the other nodes' probes. unknown has the
// subjects for which there is no result yet.
func failuresOf(
	view *state.State, node string, report health.Report, probes map[string]*health.ProbeVerdict,
) (failing failures, unknown map[string]bool) {
	failing = failures{}
	failing.addHost(view, node, report)
	failing.addGroups(view, node, report, probes)

	unknown = map[string]bool{}
	for name := range view.Checks {
		switch status := report.Checks[name]; {
		case !view.UsedOn(node, name) || view.TestsService(name): // A failed service is a failure of its group.
		case status.State == check.Failing && status.LacksRole(view.Checks[name]):
		case status.State == check.Failing:
			failing["check "+name] = strings.ToValidUTF8(status.Text, "?")
		case status.State != check.OK:
			unknown["check "+name] = true
		}
	}
	return failing, unknown
}

func (f failures) addHost(view *state.State, node string, report health.Report) {
	for iface, problem := range report.Interfaces {
		if view.NeedsInterface(node, iface) {
			f.add("interface "+iface, problem)
		}
	}
	for _, iface := range report.BadCables {
		f.add("interface "+iface, "it loses many frames")
	}
	for iface := range report.IsolatedOn {
		f.add("interface "+iface, cmp.Or(report.NoUplink[iface], "it has a carrier, but is cut off from the network"))
	}
	for _, degraded := range report.Degraded {
		f.add("link "+degraded.Link, degraded.Why)
	}
	if len(condition.List(report.Conditions).WithCode(condition.FenceRemoved)) > 0 {
		f.add("fence", "another program removed or changed vipd's nftables tables; vipd restored them")
	}
	if !report.Stopping {
		f.add("node", report.Unfit)
	}
}

// addGroups adds the problems of groups. If a group has several, the most specific is added last, and so prevails.
func (f failures) addGroups(view *state.State, node string, report health.Report, probes map[string]*health.ProbeVerdict) {
	for group, verdict := range probes {
		if verdict.Holder == node && verdict.AllFailed() && verdict.Result != health.HolderUnreachable {
			f.add("group "+group, describeProbes(verdict))
		}
	}
	for _, c := range report.Conditions {
		if isOfGroup := c.Subject != c.Node; isOfGroup {
			f.add("group "+c.Subject, c.Message())
		}
	}
	for group, failure := range report.AttachFailed {
		if !failure.IsMoving {
			f.add("group "+group, failure.Why)
		}
	}
	for group, failure := range report.ServiceFailures {
		f.add("group "+group, failure.Why)
	}
	f.addAll("group", report.GroupProblems)
	f.addAll("group", report.Refused)
	for group, blackhole := range report.Blackholed {
		f.add("group "+group, blackhole.Why)
	}
	for ip, host := range health.FirstFew(report.InUse) {
		if view.Nodes[host] == nil {
			host = "host " + host + ", which is not a member of the cluster,"
		}
		f.add("address "+ip, host+" has it")
	}
}

func describeProbes(verdict *health.ProbeVerdict) string {
	ip := verdict.Address.Prefix.Addr()
	probers := condition.Enumerate(verdict.FailedProbers)
	switch verdict.Result {
	case health.PingsDropped:
		return fmt.Sprintf("pings from %s to %s get no reply, so a firewall may be blocking clients", probers, ip)
	case health.OtherHost:
		return fmt.Sprintf("%s, which is not a member of the cluster, replies for %s", verdict.By, ip)
	}
	return verdict.String()
}
