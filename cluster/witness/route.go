package witness

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/trust"
	"vipd/storage"
)

// choose returns who answers a request: the node of the cluster that it names, or of the only one. A token names its cluster.
func (w *Witness) choose(ctx context.Context, request any) (api.Handlers, error) {
	switch r := request.(type) {
	case api.JoinRequest:
		if token, err := trust.ParseToken(r.Token); err == nil { // otherwise the first node says what is wrong
			return w.join(ctx, token)
		}
		return w.First().Handlers, nil
	case api.ReloadRequest, api.BondsRequest, api.BondPlanRequest, api.BondApplyRequest, api.BondFailoverRequest: // about the machine
		return w.First().Handlers, nil
	}
	name, members := api.ClusterOf(ctx), w.members()
	if name != "" {
		members = called(name, members)
	}
	_, status := request.(api.StatusRequest)
	switch {
	case len(members) == 1:
		return members[0].handlers()
	case name == "" && len(members) == 0:
		return w.First().Handlers, nil
	case name == "" && status:
		all := api.Handlers{}
		api.Handle(all, w.statusOfAll)
		return all, nil
	case name == "":
		return nil, fmt.Errorf("this is the witness of %d clusters: name one with --cluster, by its ID or the name of a host in it; `vipctl status` lists them", len(members))
	case len(members) == 0:
		return nil, fmt.Errorf("%s: no such cluster here; `vipctl status` lists them", name)
	}
	return nil, fmt.Errorf("%s: %d clusters here have such a host; name one by its ID, which `vipctl status` shows", name, len(members))
}

// join returns the node that joins the cluster of a token.
func (w *Witness) join(ctx context.Context, token trust.Token) (api.Handlers, error) {
	w.mu.Lock()
	before := len(w.list())
	n, err := w.nodeFor(token.Cluster)
	if err == nil && len(w.list()) > before {
		w.running.Go(func() { w.keep(n) })
	}
	w.mu.Unlock()
	if err == nil {
		err = n.await(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("start the node for cluster %s: %w", token.Cluster, err)
	}
	return n.handlers()
}

// called returns the nodes whose clusters a name stands for: that of another member, or else an ID or the beginning of one.
func called(name string, nodes []*node) (are []*node) {
	for _, n := range nodes {
		id, _ := n.identity()
		if slices.ContainsFunc(id.Peers, func(p storage.Peer) bool { return p.Name == name && name != id.Node }) {
			are = append(are, n)
		}
	}
	if len(are) > 0 {
		return are
	}
	return slices.DeleteFunc(nodes, func(n *node) bool {
		id, _ := n.identity()
		return !strings.HasPrefix(cmp.Or(id.ClusterID, n.label()), name)
	})
}

func (n *node) handlers() (api.Handlers, error) { return n.current.Load().Handlers, nil }

// statusOfAll returns the status of all clusters.
func (w *Witness) statusOfAll(ctx context.Context, r api.StatusRequest, _ api.Progress) (api.Status, error) {
	all := api.Status{Node: w.options.Name, Version: w.options.Version, Nodes: []api.NodeStatus{}, Groups: []api.GroupStatus{}}
	for _, n := range w.members() {
		s, err := api.Ask(ctx, n.current.Load(), r)
		if failure := n.failure.Load(); failure != nil {
			err = *failure
		}
		if err != nil {
			s.Cluster, s.Waiting = n.label(), []api.Waiting{{For: "a remedy for this error: " + err.Error()}}
		}
		all.Clusters = append(all.Clusters, s)
	}
	return all, nil
}

// Idle returns how long ago the lease keeper of the slowest node ran. It does not block.
func (w *Witness) Idle() (longest time.Duration) {
	for _, n := range w.list() {
		longest = max(longest, n.current.Load().Idle())
	}
	return longest
}

// Index returns how many entries this witness has followed in the logs of its clusters.
func (w *Witness) Index() (sum uint64) {
	for _, n := range w.list() {
		sum += n.current.Load().Index()
	}
	return sum
}

// Describe returns a short text about what this witness does. It does not block.
func (w *Witness) Describe() string {
	var members []*cluster.Node
	for _, n := range w.list() {
		if node := n.current.Load(); node.IsMember() {
			members = append(members, node)
		}
	}
	if len(members) > 1 {
		return fmt.Sprintf("witness of %d clusters", len(members))
	}
	return append(members, w.First())[0].Describe()
}
