package doctor

import (
	"context"
	"errors"
	"log/slog"
	"syscall"

	"vipd/cluster/condition"
	"vipd/cluster/platform"
)

// checkPorts reports the ports that the daemon would be unable to bind when it becomes a member or starts.
func (h Host) checkPorts(context.Context) (found []Finding) {
	if !h.File.Listen.IsValid() || h.mayHaveBoundPorts() {
		return nil
	}
	network := platform.HostNetwork(slog.New(slog.DiscardHandler))
	for _, problem := range platform.CheckPorts(network, h.File.Listen, h.File.GossipPort, h.File.ClusterPort) {
		if !errors.Is(problem, syscall.EACCES) { // The daemon may have privileges that this process lacks.
			found = append(found, Finding{Severity: Problem, About: "port", Text: problem.Cause(), Remedy: problem.Remedy()})
		}
	}
	return found
}

// mayHaveBoundPorts reports whether the daemon itself may be what uses the ports.
func (h Host) mayHaveBoundPorts() bool {
	if h.Status == nil {
		isStopped := errors.Is(h.DaemonErr, syscall.ENOENT) || errors.Is(h.DaemonErr, syscall.ECONNREFUSED)
		return !isStopped
	}
	// A host with a cluster section listens for the other hosts before it is a member.
	return len(h.Status.Conditions.WithCode(condition.NotInCluster)) == 0 || len(h.File.Cluster.Members) > 0
}
