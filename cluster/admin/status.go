package admin

import (
	"context"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
	"vipd/cluster/status/metrics"
	"vipd/cluster/status/overview"
)

// Status returns the daemon's snapshot. It also works while the daemon is not a member of a cluster.
func (s *Server) Status(context.Context, api.StatusRequest, api.Progress) (api.Status, error) {
	in, running, err := s.input()
	if err != nil {
		return api.Status{}, err
	}
	if running != nil {
		in.Fitness = running.fitness(in.State)
		in.Local.Fence.Dropped = running.Local.DroppedPackets()
	}
	return status.Take(in), nil
}

// Metrics returns the daemon's Prometheus metrics.
func (s *Server) Metrics(ctx context.Context, _ api.MetricsRequest, progress api.Progress) (api.Metrics, error) {
	current, err := s.Status(ctx, api.StatusRequest{}, progress)
	if err != nil {
		return api.Metrics{}, err
	}
	snapshot := metrics.Snapshot{Status: current, Links: s.options.Links.Links()}
	var view *state.State
	if running, _ := s.options.Daemon.Member(); running != nil {
		view = running.Replica.View()
		checks, _ := s.handlerFor(running).Checks(ctx, api.ChecksRequest{}, progress) // It never fails.
		snapshot.Checks = checks.Checks
	}
	text, err := s.options.Counters.Text(view, snapshot)
	return api.Metrics{Text: text}, err
}

// input returns the input of a snapshot without Fitness, and the running member if there is one.
func (s *Server) input() (status.Input, *Member, error) {
	cluster, startup, err := s.options.Daemon.Startup()
	if err != nil {
		return status.Input{}, nil, err
	}
	in := status.Input{
		Now:       time.Now(),
		Local:     status.Local{Name: s.options.Name, Version: s.options.Version, Cluster: cluster},
		FirstSeen: s.tracker.FirstSeen,
	}
	running, _ := s.options.Daemon.Member() // The startup conditions already say why there is no member.
	if running != nil {
		in = s.handlerFor(running).input()
	}
	in.Local.Conditions = append(in.Local.Conditions, startup...)
	return in, running, nil
}

// rankedInput returns the complete input of a snapshot.
func (h handler) rankedInput() status.Input {
	in := h.input()
	in.Fitness = h.fitness(in.State)
	return in
}

// input returns the input of a snapshot without Fitness, which is expensive to compute.
func (h handler) input() status.Input {
	in := h.Local.SnapshotInput()
	in.Local.Secret = h.secretStatus(in.State)
	in.FirstSeen = h.firstSeen
	return in
}

// NodeHealth returns the part of the snapshot that load balancers ask for.
func (h handler) NodeHealth(context.Context, api.HealthRequest, api.Progress) (api.Health, error) {
	in := h.input()
	// The fence can be open without a lease, for the groups that fall back to VRRP.
	return status.Holds(in, max(in.Local.Lease, h.Local.FenceTimeLeft())), nil
}

// Why returns the state of one group, with the ranking of all nodes.
func (h handler) Why(_ context.Context, r api.WhyRequest, _ api.Progress) (api.GroupStatus, error) {
	return h.explain(r.Group)
}

func (h handler) explain(group string) (api.GroupStatus, error) {
	in := h.rankedInput()
	if in.State.Groups[group] == nil {
		return api.GroupStatus{}, unknownGroup(group)
	}
	status := status.Explain(in, group)
	for _, e := range slices.Backward(in.State.History) {
		if e.Group == group && e.Kind == state.EventHolder && e.From == "" {
			break // Anything earlier is about a deleted group of the same name.
		}
		if e.Group == group && e.EndsOutage() && (e.Duration == 0 || e.Duration >= overview.Noticeable) {
			status.LastOutage = withReasonText(e)
			break
		}
	}
	return status, nil
}
