package membership

import (
	"fmt"
	"strconv"
	"strings"
)

// A recovered cluster has a new id. It consists of the id of the founded cluster, the number of the generation, and a
// random part that distinguishes two recoveries that did not know of each other. The id is in each certificate, in
// gossip's label and in the keys of datagrams. So members of different generations cannot vote for each other, grant
// leases to each other, or commit together.

// generationMark separates the founded cluster's id, which is hexadecimal, from the rest.
const generationMark = "-g"

// NextClusterID returns the id of the next generation of a cluster.
func NextClusterID(cluster, random string) string {
	base, generation := clusterGeneration(cluster)
	return fmt.Sprintf("%s%s%d-%s", base, generationMark, generation+1, random)
}

// clusterGeneration splits a cluster's id into that of the founded cluster and the generation, which is 1 before any
// recovery.
func clusterGeneration(cluster string) (base string, generation int) {
	base, rest, recovered := strings.Cut(cluster, generationMark)
	number, _, _ := strings.Cut(rest, "-")
	n, err := strconv.Atoi(number)
	if !recovered || err != nil || n < 2 {
		return cluster, 1
	}
	return base, n
}

// Supersedes reports whether later belongs to a later generation of the same cluster than earlier.
func Supersedes(later, earlier string) bool {
	base, n := clusterGeneration(later)
	founded, old := clusterGeneration(earlier)
	return base == founded && n > old
}
