package status

import (
	"fmt"
	"maps"
	"slices"

	"vipd/cluster/condition"
)

// differingScripts returns a condition for each script whose text is not the same on all hosts that run it.
func (c *cluster) differingScripts() (list []condition.Condition) {
	nodes := map[string]map[string][]string{} // by path and digest
	for _, node := range c.nodeNames {
		if !c.isReporting(node) {
			continue
		}
		for path, digest := range c.report(node).ScriptDigests {
			if nodes[path] == nil {
				nodes[path] = map[string][]string{}
			}
			nodes[path][digest] = append(nodes[path][digest], node)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(nodes)) {
		if versions := slices.SortedFunc(maps.Values(nodes[path]), slices.Compare); len(versions) > 1 {
			detail := fmt.Sprintf("%s on %s is not the same as on %s", path, condition.Enumerate(versions[0]), condition.Enumerate(versions[1]))
			list = append(list, condition.OfCluster(condition.ScriptDiffers, detail))
		}
	}
	return list
}
