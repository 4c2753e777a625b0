package membership

import (
	"fmt"
	"strconv"
	"strings"
)

// A recovered cluster gets a new ID of the form BASE-gGENERATION-RANDOM. The random part distinguishes two independent
// recoveries. The ID is in every certificate, in gossip's label and in the datagram keys, so nodes of different
// generations cannot vote for each other or grant each other leases.

// generationMark separates the original, hexadecimal ID from the rest.
const generationMark = "-g"

// NextClusterID returns the ID of a cluster's next generation.
func NextClusterID(cluster, random string) string {
	base, generation := clusterGeneration(cluster)
	return fmt.Sprintf("%s%s%d-%s", base, generationMark, generation+1, random)
}

// OriginalID returns the ID that a cluster had before any recovery.
func OriginalID(cluster string) string {
	base, _ := clusterGeneration(cluster)
	return base
}

// clusterGeneration splits a cluster ID into the original ID and the generation, which is 1 before any recovery.
func clusterGeneration(cluster string) (base string, generation int) {
	base, rest, recovered := strings.Cut(cluster, generationMark)
	number, _, _ := strings.Cut(rest, "-")
	n, err := strconv.Atoi(number)
	if !recovered || err != nil || n < 2 {
		return cluster, 1
	}
	return base, n
}

// Supersedes reports whether later is a later generation of the same cluster as earlier.
func Supersedes(later, earlier string) bool {
	laterBase, laterGeneration := clusterGeneration(later)
	earlierBase, earlierGeneration := clusterGeneration(earlier)
	return laterBase == earlierBase && laterGeneration > earlierGeneration
}
