package admin

import (
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
)

// healthy returns a fitnessFunc for nodes that report a working eth0 and a passing check nginx. Other nodes have not
// reported.
func healthy(nodes ...string) fitnessFunc {
	return func(s *state.State, change func(string, *health.Report)) placement.Health {
		fitness := placement.Health{}
		for _, node := range nodes {
			report := health.Report{
				Incarnation: "r-" + node,
				Interfaces:  map[string]string{"eth0": ""},
				Checks:      map[string]check.Status{"nginx": {State: check.OK}},
			}
			change(node, &report)
			fitness[node] = report.Health(s)
		}
		return fitness
	}
}
