package member

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/expfmt"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/health"
	"vipd/cluster/overview"
	"vipd/cluster/state"
)

// NodeMetrics is the input for a node's metrics at one moment.
type NodeMetrics struct {
	Status api.Status
	Active map[string]uint64 // groups whose addresses this host has
	Checks []api.CheckStatus
	Links  []bond.MonitoredLink
	View   *state.State // nil: the node is no member
}

// Text returns all metrics in the format that Prometheus reads.
func (c *Counters) Text(n NodeMetrics) ([]byte, error) {
	if n.View != nil {
		c.countHistory(n.View)
	}
	families, err := c.registry.Gather()
	var b bytes.Buffer
	for _, f := range families {
		_, failed := expfmt.MetricFamilyToText(&b, f)
		err = errors.Join(err, failed)
	}
	put := sink{}
	n.collect(put)
	texts := [][]byte{b.Bytes()}
	for _, name := range slices.Sorted(maps.Keys(put)) {
		texts = append(texts, put[name])
	}
	return bytes.Join(texts, nil), err
}

func (n *NodeMetrics) collect(put sink) {
	s := &n.Status
	put.add("vipd_build_info", "The version of vipd; always 1.", 1, "version", s.Version)
	put.add("vipd_lease_held", "Whether a majority of the voters lets this node hold addresses.", is(s.Quorum))
	put.add("vipd_warnings", "Problems that `vipctl status` and the page show.", float64(len(overview.Of(*s).Problems)))
	if s.Cluster == "" {
		return
	}
	put.add("vipd_paused", "Whether automatic moves are paused.", is(s.Paused != nil))
	n.members(put)
	for i := range s.Groups {
		n.group(put, &s.Groups[i])
	}
	n.host(put)
}

func (n *NodeMetrics) members(put sink) {
	s := &n.Status
	states := map[api.NodeState]int{api.Alive: 0, api.NoLease: 0, api.Failed: 0, api.Unreachable: 0, api.Leaving: 0, api.Off: 0}
	for _, m := range s.Nodes {
		states[m.State]++
		put.add("vipd_node_drained", "Whether a node is drained.", is(m.Drained), "node", m.Name)
		if m.Name == s.Node {
			put.add("vipd_node_info", "This node; always 1.", 1, "cluster", s.Cluster, "node", m.Name, "role", m.Role)
			put.add("vipd_leader", "Whether this node leads.", is(m.Leader))
		}
	}
	voters, spare := overview.Voters(*s)
	put.add("vipd_voters", "Voters of the cluster.", float64(voters))
	put.add("vipd_voters_spare", "How many more voters may fail before the majority is lost; below 0: it is.", float64(spare))
	for name, count := range states {
		put.add("vipd_members", "Members of the cluster by state, as this node sees them.", float64(count), "state", strings.ReplaceAll(string(name), " ", "_"))
	}
}

func (n *NodeMetrics) group(put sink, g *api.GroupStatus) {
	_, active := n.Active[g.Name]
	put.add("vipd_group_active", "Whether this host answers for a group.", is(active && n.Status.Quorum), "group", g.Name)
	if g.Holder != "" {
		put.add("vipd_group_holder", "The node that has a group, as this node knows it; always 1.", 1, "group", g.Name, "node", g.Holder)
		put.add("vipd_group_reached", "Whether clients reach a group on its holder, as far as other members can tell.", is(g.IsReached()), "group", g.Name)
	}
	put.add("vipd_group_eligible_nodes", "Nodes that could hold a group now, or when they get the role that its checks look for; its holder is among them.", float64(overview.Eligible(*g)), "group", g.Name)
	put.add("vipd_group_since_timestamp_seconds", "When a group got its holder.", float64(g.Since.UnixMilli())/1000, "group", g.Name)
	if r := g.VRRP; r != nil && active {
		for _, state := range []string{"INIT", "BACKUP", "MASTER"} {
			put.add("vipd_vrrp_state", "Whether the virtual router of a group on this host is in a state.", is(r.State == state), "group", g.Name, "state", state)
		}
		adverts := func(result string, count uint64) {
			put.add("vipd_vrrp_adverts_total", "VRRP adverts of a group's virtual router.", float64(count), "group", g.Name, "result", result)
		}
		dropped := uint64(0)
		for _, count := range r.Dropped {
			dropped += count
		}
		adverts("sent", r.Sent)
		adverts("not_sent", r.Unsent)
		adverts("received", r.Received)
		adverts("dropped", dropped)
	}
}

func (n *NodeMetrics) host(put sink) {
	if f := n.Status.Fence; f != nil {
		put.add("vipd_fence_enforced", "Whether the kernel enforces the lease.", is(f.Enforced))
		for name, count := range f.Dropped {
			protocol, direction, _ := strings.Cut(name, "_")
			put.add("vipd_fence_dropped_packets_total", "Packets of addresses that this host may not answer for.", float64(count), "protocol", protocol, "direction", direction)
		}
	}
	for _, check := range n.Checks {
		for _, result := range check.Nodes {
			if result.Node == n.Status.Node && result.State != string(health.Waiting) {
				put.add("vipd_check_ok", "Whether a check succeeds on this node.", is(result.State == string(health.OK)), "check", check.Name, "about", string(cmp.Or(check.About, state.AboutHost)))
			}
		}
	}
	for _, l := range n.Links {
		if l.Kind == "bond" || l.Kind == "team" {
			put.add("vipd_bond_links", "Members of a bond.", float64(len(l.Members)), "bond", l.Name)
			put.add("vipd_bond_links_usable", "Members of a bond that can carry traffic.", float64(l.Usable()), "bond", l.Name)
		}
	}
}

// sink has the text of metrics, by name. It formats them itself, because the library takes too long for thousands of them.
type sink map[string][]byte

const usualLine = 128 // bytes

var escape = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)

// add adds a metric. Labels are names and values in turn. The name of a counter ends with _total, as Prometheus wants it.
func (s sink) add(name, help string, value float64, labels ...string) {
	kind := "gauge"
	if strings.HasSuffix(name, "_total") {
		kind = "counter"
	}
	text := s[name]
	if text == nil {
		text = fmt.Appendf(nil, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
	}
	if cap(text)-len(text) < usualLine { // append would add only a quarter, and copy the text many times
		text = slices.Grow(text, 3*len(text))
	}
	text = append(text, name...)
	next := byte('{')
	for i := 0; i < len(labels); i += 2 {
		text = append(append(text, next), labels[i]...)
		text = append(append(append(text, `="`...), escape.Replace(labels[i+1])...), '"')
		next = ','
	}
	if len(labels) > 0 {
		text = append(text, '}')
	}
	s[name] = append(strconv.AppendFloat(append(text, ' '), value, 'g', -1, 64), '\n')
}

func is(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
