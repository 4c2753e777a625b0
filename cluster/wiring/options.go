package wiring

import (
	"context"
	"net"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/core"
	"vipd/cluster/core/membership"
	"vipd/cluster/status/metrics"
)

// Options configure a Member and the Node around it.
type Options struct {
	core.Options
	// Advertise is the HOST:PORT at which peers reach GossipPort, if that differs from Listen, for example behind port
	// forwarding. cluster.Node resolves it to Advertised.
	Advertise string
	Socket    func() (net.Listener, error) // opens the socket for vipctl
	Access    api.Access                   // who may use that socket
	Links     *bond.Monitor                // watches this host's links; if nil, cluster.New creates one
	// Bonds reads the bonds from the current node file. It may be nil.
	Bonds func() ([]bond.Config, error)
	// Reload rereads the node file and applies what needs no restart. It may be nil.
	Reload func(context.Context, api.Progress) (api.Reloaded, error)
	// Bootstrap reads how this host creates or joins a cluster without a command. It may be nil.
	Bootstrap func(context.Context) (membership.BootstrapConfig, error)
	Counters  *metrics.Counters // the daemon's Prometheus metrics
	// ScriptDigest is [script.Helper.Digest].
	ScriptDigest func(ctx context.Context, path string) string
	// IsBooting reports whether the host is still starting its services. It may be nil.
	IsBooting func() bool
	// IsReplaced reports whether another program has been installed in place of this one. It may be nil.
	IsReplaced func() bool
	// Ready is called once the socket is served.
	Ready func()

	// The simulator uses the following to prove the boundaries between the tiers.

	// ReplaceControl runs in place of the control tier, which it may run for a while by calling runControl once.
	ReplaceControl func(ctx context.Context, services core.Services, runControl func(context.Context) error) error
	// WithoutStatus leaves the status tier out.
	WithoutStatus bool
}
