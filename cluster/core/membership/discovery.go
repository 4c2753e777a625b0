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

	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// newHost replaces the cluster ID in the certificates of hosts without a cluster. Members reject such a certificate,
// and their own certificate tells the new host which cluster they belong to.
const newHost = "new"

// Discovery lets hosts without a cluster find each other on the cluster port.
type Discovery struct {
	DiscoveryOptions
	calls   *trust.CallClient
	cancel  context.CancelFunc
	serving sync.WaitGroup
}

// DiscoveryOptions configure a Discovery.
type DiscoveryOptions struct {
	BootstrapConfig
	Name    string // of this node
	At      netip.AddrPort
	Network platform.Network
	Log     *slog.Logger
}

// DiscoveryResponse is the response of a host without a cluster.
type DiscoveryResponse struct {
	Hosts []netip.Addr `json:"hosts"` // as listed in the host's node file
}

// StartDiscovery starts responding to other new hosts. The caller must call Close.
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
		return nil, &platform.PortError{Key: platform.ClusterPortKey, Protocol: "TCP", At: o.At, Err: err}
	}
	mux := trust.NewMux(listener, credentials, o.Log, trust.CallProtocol)
	handlers := http.NewServeMux()
	handlers.HandleFunc("POST /new",
		trust.HandleCall(func(context.Context, struct{}) (DiscoveryResponse, error) {
			return DiscoveryResponse{o.Hosts}, nil
		}))
	ctx, cancel := context.WithCancel(context.Background())
	d := &Discovery{DiscoveryOptions: o, calls: trust.NewCallClient(credentials, ""), cancel: cancel}
	for _, serve := range []func() error{
		func() error { return mux.Run(ctx) },
		func() error { return trust.ServeCalls(ctx, mux.Listener(trust.CallProtocol), handlers, o.Log) },
	} {
		d.serving.Go(func() {
			if err := serve(); err != nil {
				o.Log.Warn("cannot serve discovery requests", "error", err)
			}
		})
	}
	return d, nil
}

// Close stops responding and frees the port.
func (d *Discovery) Close() {
	d.calls.Close()
	d.cancel()
	d.serving.Wait()
}

// Query asks all other listed hosts for their cluster, or for their own list if they have none.
func (d *Discovery) Query(ctx context.Context) map[netip.Addr]DiscoveryResult {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(d.Hosts), func(host netip.Addr) bool { return host == d.At.Addr() })
	return maps.Collect(loop.Parallel(others, func(host netip.Addr) DiscoveryResult {
		var response DiscoveryResponse
		err := d.calls.Call(ctx, netip.AddrPortFrom(host, d.At.Port()).String(), "new", struct{}{}, &response)
		return resultOf(response, err, d.At.Port())
	}))
}

// resultOf interprets the outcome of a discovery call.
func resultOf(response DiscoveryResponse, err error, port uint16) DiscoveryResult {
	var member *trust.WrongClusterError
	switch {
	case errors.As(err, &member):
		return DiscoveryResult{Cluster: member.Peer, Rotated: member.Rotated}
	case errors.Is(err, trust.ErrWrongSecret):
		return DiscoveryResult{Problem: "it has a different secret"}
	case err != nil:
		return DiscoveryResult{Problem: fmt.Sprintf("no response on TCP port %d", port)}
	}
	return DiscoveryResult{Hosts: response.Hosts}
}
