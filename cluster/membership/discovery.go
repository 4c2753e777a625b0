package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/trust"
)

// newHost stands in the certificates of hosts that belong to no cluster yet, in place of a cluster's ID. Members refuse such a
// certificate, and their own tells the new host which cluster they belong to.
const newHost = "new"

// Port is where hosts that belong to no cluster yet ask each other which hosts should found one.
type Discovery struct {
	DiscoveryOptions
	calls   *trust.CallClient
	end     context.CancelFunc
	serving sync.WaitGroup
}

// Options configure a Port.
type DiscoveryOptions struct {
	BootstrapConfig
	Name    string // of this node
	At      netip.AddrPort
	Network machine.Network
	Log     *slog.Logger
}

// newHostAnswer is the answer of a host that belongs to no cluster yet.
type newHostAnswer struct {
	Hosts []netip.Addr `json:"hosts"` // in its node file
}

// Open makes this host answer by its node file, until Close.
func StartDiscovery(o DiscoveryOptions) (*Discovery, error) {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return o.Network.Dial(ctx, o.At.Addr(), address)
	}
	credentials, err := trust.NewCredentials(dial, newHost, o.Name, o.Secret)
	if err != nil {
		return nil, err
	}
	listener, err := o.Network.Listen(o.At)
	if err != nil {
		return nil, err
	}
	mux := trust.NewMux(listener, credentials, o.Log, trust.CallProtocol)
	answers := http.NewServeMux()
	answers.HandleFunc("POST /new", trust.HandleCall(func(context.Context, struct{}) (newHostAnswer, error) { return newHostAnswer{o.Hosts}, nil }))
	ctx, end := context.WithCancel(context.Background())
	p := &Discovery{DiscoveryOptions: o, calls: trust.NewCallClient(credentials, ""), end: end}
	for _, serve := range []func() error{
		func() error { return mux.Run(ctx) },
		func() error { return trust.ServeCalls(ctx, mux.Listener(trust.CallProtocol), answers, o.Log) },
	} {
		p.serving.Go(func() {
			if err := serve(); err != nil {
				o.Log.Warn("cannot answer other new hosts", "error", err)
			}
		})
	}
	return p, nil
}

// Close frees the port.
func (p *Discovery) Close() {
	p.calls.Close()
	p.end()
	p.serving.Wait()
}

// Ask asks all other listed hosts which cluster they belong to, or with whom they would found one.
func (p *Discovery) Ask(ctx context.Context) map[netip.Addr]DiscoveryResult {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(p.Hosts), func(host netip.Addr) bool { return host == p.At.Addr() })
	return maps.Collect(loop.Parallel(others, func(host netip.Addr) DiscoveryResult {
		var a newHostAnswer
		err := p.calls.Call(ctx, netip.AddrPortFrom(host, p.At.Port()).String(), "new", struct{}{}, &a)
		return answerOf(a, err, p.At.Port())
	}))
}

func answerOf(a newHostAnswer, err error, port uint16) DiscoveryResult {
	var member *trust.WrongClusterError
	switch {
	case errors.As(err, &member):
		return DiscoveryResult{Cluster: member.Peer, Rotated: member.Rotated}
	case errors.Is(err, trust.ErrWrongSecret):
		return DiscoveryResult{Problem: "it has another secret"}
	case err != nil:
		return DiscoveryResult{Problem: fmt.Sprintf("no answer at TCP port %d", port)}
	}
	return DiscoveryResult{Hosts: a.Hosts}
}
