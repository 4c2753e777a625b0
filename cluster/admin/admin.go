// Package admin handles the requests that vipctl sends to a member of a cluster.
//
// Requests that start or end a membership (init, join, leave, recover) belong to package cluster.
package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/status/metrics"
)

// Daemon is what a [Server] needs from the daemon, whose membership can start and end at any time.
type Daemon interface {
	// Member returns the running member, or an error that tells the operator how to become one.
	Member() (*Member, error)
	// Startup returns the ID of the daemon's cluster, which is empty if there is none, and the conditions that keep
	// the daemon from taking part in it.
	Startup() (cluster string, conditions []condition.Condition, err error)
}

// Options configure a [Server].
type Options struct {
	Name     string // of this node
	Version  string // of this build
	Daemon   Daemon
	Log      *slog.Logger
	Links    *bond.Monitor
	Counters *metrics.Counters
}

// Server handles the requests of one daemon.
type Server struct {
	options Options
	tracker condition.Tracker
}

// New returns a Server. It starts nothing.
func New(o Options) *Server { return &Server{options: o} }

// handler handles one request to a member. Its exported methods have the names of the requests.
type handler struct {
	*Member
	log       *slog.Logger
	version   string
	firstSeen func(condition.Condition) time.Time
}

func (s *Server) handlerFor(running *Member) handler {
	return handler{Member: running, log: s.options.Log, version: s.options.Version, firstSeen: s.tracker.FirstSeen}
}

// Register adds the server's request handlers to h.
func (s *Server) Register(h api.Handlers) {
	api.Handle(h, s.Status)
	api.Handle(h, s.Metrics)
	on(h, s, handler.NodeHealth)
	on(h, s, handler.Why)
	on(h, s, handler.Simulate)
	on(h, s, handler.Events)
	on(h, s, handler.Checks)
	on(h, s, handler.Spec)
	on(h, s, handler.Apply)
	on(h, s, handler.Rollback)
	on(h, s, handler.Revisions)
	on(h, s, handler.Profile)
	on(h, s, handler.Backup)
	on(h, s, handler.Restore)
	on(h, s, handler.Move)
	on(h, s, handler.Drain)
	on(h, s, handler.Readmit)
	on(h, s, handler.DrillPlan)
	on(h, s, handler.Drill)
	on(h, s, handler.Pause)
	on(h, s, handler.RestartHold)
	on(h, s, handler.HandOver)
	on(h, s, handler.Remove)
	on(h, s, handler.Evict)
	on(h, s, handler.SetRole)
	on(h, s, handler.Voters)
	on(h, s, handler.Token)
	on(h, s, handler.TokenList)
	on(h, s, handler.TokenRevoke)
	on(h, s, handler.SecretStatus)
	on(h, s, handler.SecretRotate)
}

// on registers a handler that needs a running member.
func on[In api.Request[Out], Out any](
	h api.Handlers, s *Server, handle func(handler, context.Context, In, api.Progress) (Out, error),
) {
	api.Handle(h, func(ctx context.Context, request In, progress api.Progress) (Out, error) {
		var none Out
		running, err := s.options.Daemon.Member()
		if err != nil {
			return none, err
		}
		if running.Keyring.IsWitness() && !allowedOnWitness(request) {
			return none, trust.ErrWitness
		}
		return handle(s.handlerFor(running), ctx, request, progress)
	})
}

// allowedOnWitness reports whether a witness handles a request. It handles only requests that change nothing.
func allowedOnWitness(request any) bool {
	_, readsSpec := request.(api.SpecRequest)
	return readsSpec || !api.IsCommand(request)
}

var errNoGroup = errors.New("no such group")

func unknownGroup(name string) error {
	return fmt.Errorf("%s: %w; `vipctl status` lists the groups", name, errNoGroup)
}

func unknownNode(name string) error {
	return fmt.Errorf("%s: %w; `vipctl status` lists the nodes", name, state.ErrUnknownNode)
}
