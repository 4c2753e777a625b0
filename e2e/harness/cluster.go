package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/lab"
)

// Options configures [Create].
type Options struct {
	// Nodes is the number of hosts. Each runs a daemon.
	Nodes int
	// Profile names the lease profile. The default is lan, as in `vipctl init`.
	Profile string
	// Standalone starts the daemons without forming a cluster.
	Standalone bool
	// Binaries is the directory of the programs that the nodes start with. The default is [Binaries].
	Binaries string
	// Wrapper is an optional command, such as unshare(1), that runs each daemon.
	Wrapper []string
	// Config is YAML that is appended to each node file.
	Config string
	// Backbone puts the cluster traffic on the lab's second network, so that faults on the first network affect only
	// the VIPs.
	Backbone bool
	// Prepare, if set, runs for each host before its daemon starts. It returns YAML to append to the node file.
	Prepare func(*lab.Host) (config string, err error)
	// DataDir, if set, returns a host's data directory. The default is a directory below the host's own.
	DataDir func(*lab.Host) string
	// Lab configures the network. Nodes overrides its Hosts field.
	Lab lab.Options
}

// Cluster is a lab with a daemon on each host.
type Cluster struct {
	Lab *lab.Lab
	// Nodes are in the order of their hosts. The first node bootstrapped the cluster.
	Nodes []*Node

	options Options
	bin     string
}

// Create builds the network, starts the daemons and forms a cluster. When it returns, every node has a lease and its
// final role. The caller must close the cluster. On failure, Create leaves nothing behind, and the error includes the
// daemons' logs.
func Create(ctx context.Context, o Options) (*Cluster, error) {
	bin, err := Binaries(ctx)
	if err != nil {
		return nil, err
	}
	o.Lab.Hosts = o.Nodes
	o.Lab.SecondNetwork = o.Lab.SecondNetwork || o.Backbone
	l, err := lab.Create(ctx, o.Lab)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Lab: l, options: o, bin: cmp.Or(o.Binaries, bin)}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("create cluster: %w\n%s", err, c.Logs(startupLogSize)), c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	for _, h := range c.Lab.Hosts {
		o := NodeOptions{Config: c.options.Config, Backbone: c.options.Backbone}
		if c.options.Prepare != nil {
			more, err := c.options.Prepare(h)
			if err != nil {
				return fmt.Errorf("prepare %s: %w", h, err)
			}
			o.Config += more
		}
		if c.options.DataDir != nil {
			o.DataDir = c.options.DataDir(h)
		}
		if _, err := c.startNode(ctx, h, o); err != nil {
			return err
		}
	}
	if c.options.Standalone || len(c.Nodes) == 0 {
		return nil
	}
	profile := cmp.Or(c.options.Profile, state.LAN.Name)
	if _, err := api.Call(ctx, c.Nodes[0].Client, api.InitRequest{Profile: profile}); err != nil {
		return fmt.Errorf("init on %s: %w", c.Nodes[0], err)
	}
	for _, n := range c.Nodes[1:] {
		if _, err := c.Join(ctx, n, c.Nodes[0]); err != nil {
			return err
		}
	}
	return nil
}

// Close kills all daemons and removes the network.
func (c *Cluster) Close() error { return c.Lab.Close() }

// AddHost adds a host with a daemon that belongs to no cluster yet; see [Cluster.Join].
func (c *Cluster) AddHost(ctx context.Context, name string, o NodeOptions) (*Node, error) {
	h, err := c.Lab.AddHost(name)
	if err != nil {
		return nil, err
	}
	if o.Config == "" {
		o.Config = c.options.Config
	}
	return c.startNode(ctx, h, o)
}

// AddNode adds a host and joins it to the cluster.
func (c *Cluster) AddNode(ctx context.Context, name string) (*Node, error) {
	n, err := c.AddHost(ctx, name, NodeOptions{})
	if err != nil {
		return nil, err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	_, err = c.Join(ctx, n, leader)
	return n, err
}

func (c *Cluster) startNode(ctx context.Context, h *lab.Host, o NodeOptions) (*Node, error) {
	n, err := newNode(c.bin, h, o)
	if err != nil {
		return nil, err
	}
	n.wrapper = c.options.Wrapper
	c.Nodes = append(c.Nodes, n)
	return n, n.Start(ctx)
}

// Join joins n to the cluster, with a token issued by the member via.
func (c *Cluster) Join(ctx context.Context, n, via *Node) (api.MemberResult, error) {
	token, err := api.Call(ctx, via.Client, api.TokenRequest{})
	if err != nil {
		return api.MemberResult{}, fmt.Errorf("token from %s: %w", via, err)
	}
	result, err := api.Call(ctx, n.Client, api.JoinRequest{Token: token.Token})
	if err != nil {
		return result, fmt.Errorf("join %s: %w", n, err)
	}
	return result, nil
}

// Apply replaces the specification through any node that has a lease, and waits until all groups are placed.
func (c *Cluster) Apply(ctx context.Context, groups ...state.Group) (api.ApplyResult, error) {
	n, err := c.Quorate(ctx)
	if err != nil {
		return api.ApplyResult{}, err
	}
	return api.Call(ctx, n.Client, api.ApplyRequest{Groups: groups, Prune: true})
}

// Node returns the node of that name, or nil.
func (c *Cluster) Node(name string) *Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Except returns all nodes other than the given ones.
func (c *Cluster) Except(some ...*Node) []*Node {
	var rest []*Node
	for _, n := range c.Nodes {
		if !slices.Contains(some, n) {
			rest = append(rest, n)
		}
	}
	return rest
}
