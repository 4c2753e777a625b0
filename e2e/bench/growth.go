package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// Growth holds the measurements for one cluster size. All hosts run on this machine.
type Growth struct {
	System string `json:"system"`
	Hosts  int    `json:"hosts"`
	Groups int    `json:"groups"`
	// Rest is the idle cost, by role.
	Rest []Rest `json:"rest,omitempty"`
	// Steps is nil for keepalived.
	Steps *BigSteps `json:"steps,omitempty"`
	// Failed is the error of the step that did not finish, if any.
	Failed string `json:"failed,omitempty"`
}

// Rest is the idle cost of the hosts with one role: their mean CPU usage in percent of a core, and their largest
// resident memory in MiB.
type Rest struct {
	Role string  `json:"role"` // one of restRoles
	CPU  float64 `json:"cpu_percent"`
	RSS  float64 `json:"rss_mib"`
}

// restRoles are the columns of the table. keepalived's master is in the first one, and its backups are in the last.
var restRoles = []string{"leader", "voter", "learner"}

// maxRouters limits the groups for keepalived, because a segment has at most 255 virtual routers.
const maxRouters = 250

// growth measures clusters with ten groups per host, and small clusters with many groups.
func (b *bench) growth(ctx context.Context) error {
	sizes := [][2]int{{3, 1}, {3, 100}, {3, 1000}, {10, 100}, {10, 1000}, {30, 300}}
	switch {
	case b.hosts != 0:
		sizes = [][2]int{{b.hosts, cmp.Or(b.count, 10*b.hosts)}}
	case b.quick:
		sizes = [][2]int{{3, 100}, {10, 100}}
	}
	for _, size := range sizes {
		for _, v := range b.filter.variants([]variant{vipdLAN, keepalivedSlow}) {
			g, grow := Growth{System: v.name, Hosts: size[0], Groups: size[1]}, b.growVipd
			if v.name != vipdLAN.name {
				g.Groups, grow = min(g.Groups, maxRouters), b.growKeepalived
			}
			b.progress("growth: %s, %d hosts, %d groups, load %s", v.name, g.Hosts, g.Groups, loadAverage())
			o, s := b.labOptions(v), newService(first4, g.Groups, 1)
			o.Hosts, s.spread = g.Hosts, true
			if err := grow(ctx, o, s, &g); err != nil {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				g.Failed = err.Error()
			}
			b.report.Growth = append(b.report.Growth, g)
			b.progress("%+v %+v %s", g.Rest, g.Steps, g.Failed)
		}
	}
	return nil
}

// growVipd forms a cluster, applies a specification, measures the hosts at rest, and then disturbs them.
func (b *bench) growVipd(ctx context.Context, o lab.Options, s service, g *Growth) (err error) {
	c, err := harness.Create(ctx, harness.Options{Nodes: g.Hosts, Standalone: true, Lab: o})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	v := &vipd{cluster: c, service: s}
	g.Steps = &BigSteps{}
	if err := g.Steps.form(ctx, v); err != nil {
		return err
	}
	spent, err := b.atRest(ctx, v)
	if err != nil {
		return err
	}
	roles, err := v.roles(ctx)
	if err != nil {
		return err
	}
	g.Rest = restByRole(spent, roles)
	return g.Steps.disturb(ctx, v, b.idleFor/2)
}

func (b *bench) growKeepalived(ctx context.Context, o lab.Options, s service, g *Growth) (err error) {
	sys, err := keepalivedSlow.open(ctx, o, s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sys.close()) }()
	spent, err := b.atRest(ctx, sys)
	if err != nil {
		return err
	}
	master, err := mostOf(sys.network(), s)
	g.Rest = restByRole(spent, map[string][]*lab.Host{"leader": {master}, "learner": except(sys.network().Hosts, master)})
	return err
}

// roles returns the hosts by restRoles.
func (v *vipd) roles(ctx context.Context) (map[string][]*lab.Host, error) {
	leader, err := v.cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	s, err := leader.Status(ctx)
	hosts := map[string][]*lab.Host{}
	for _, n := range s.Nodes {
		if n.Leader {
			n.Role = "leader"
		}
		hosts[n.Role] = append(hosts[n.Role], v.cluster.Node(n.Name).Host)
	}
	return hosts, err
}

func restByRole(spent map[*lab.Host]usage, hosts map[string][]*lab.Host) (rest []Rest) {
	for _, role := range restRoles {
		r := Rest{Role: role}
		for _, h := range hosts[role] {
			r.CPU += spent[h].cpu.Seconds() / spent[h].wall.Seconds() * 100 / float64(len(hosts[role]))
			r.RSS = max(r.RSS, float64(spent[h].rss)/(1<<20))
		}
		if len(hosts[role]) > 0 {
			rest = append(rest, r)
		}
	}
	return rest
}

func (r *Report) growthTable() *table {
	t := &table{head: []string{"system", "hosts", "groups", "leader or master: CPU % of a core, MiB", "other voters", "learners or backups"}}
	for _, g := range r.Growth {
		cells := []string{g.System, fmt.Sprint(g.Hosts), fmt.Sprint(g.Groups)}
		for _, role := range restRoles {
			switch i := slices.IndexFunc(g.Rest, func(r Rest) bool { return r.Role == role }); {
			case i >= 0:
				cells = append(cells, fmt.Sprintf("%.2f, %.0f", g.Rest[i].CPU, g.Rest[i].RSS))
			case g.Rest == nil:
				cells = append(cells, "did not settle")
			default:
				cells = append(cells, "")
			}
		}
		t.add(cells...)
	}
	return t
}
