package main

import "time"

// aim is the type of target that a kind of fault has.
type aim int

const (
	atNode aim = iota
	atLeader
	atPeer
	atSides   // the network between groups of hosts
	atCluster // the cluster, through an operator's command
	atNext    // the next node to be upgraded
)

// kind describes a class of faults.
type kind struct {
	name string
	aims aim
	// part is the component of the target that the fault occupies. Two faults must not overlap on one part, because
	// repairing one would undo the other.
	part string
	// disables is true if the target does not count towards quorum during the fault.
	disables bool
	// reducesVoters is true if the fault reduces the number of voters, also for some time afterwards.
	reducesVoters bool
	// weight is the relative probability of the kind. Kinds with weight 0 are scheduled by [planner.upgrades].
	weight int
	// values is the largest Value that a fault of this kind can have, counting from 1. It is 0 if there is no Value.
	values                   int
	minDuration, maxDuration time.Duration
}

// kinds lists all kinds of faults. Each has an entry in executors.
var kinds = []kind{
	{
		name: "kill -9", aims: atNode, part: "process", disables: true, weight: 8, minDuration: 200 * ms,
		maxDuration: 6 * second,
	},
	{
		name: "kill -9 of the leader", aims: atLeader, part: "process", disables: true, weight: 5, minDuration: 200 * ms,
		maxDuration: 4 * second,
	},
	{
		name: "SIGSTOP", aims: atNode, part: "process", disables: true, weight: 8, minDuration: 300 * ms,
		maxDuration: 5 * second,
	},
	{
		name: "planned restart", aims: atNode, part: "process", disables: true, weight: 4, minDuration: 300 * ms,
		maxDuration: 2 * second,
	},
	{
		name: "restart under a hold", aims: atNode, part: "process", disables: true, weight: 3, minDuration: 300 * ms,
		maxDuration: 2 * second,
	},
	{
		name: "leave and join", aims: atNode, part: "process", disables: true, reducesVoters: true, weight: 4,
		minDuration: 2 * second, maxDuration: 8 * second,
	},
	{
		name: "cable cut", aims: atNode, part: "cable", disables: true, weight: 5, minDuration: 200 * ms,
		maxDuration: 6 * second,
	},
	{
		name: "cable pulled", aims: atNode, part: "cable", disables: true, weight: 5, minDuration: 200 * ms,
		maxDuration: 6 * second,
	},
	{
		name: "inbound cut", aims: atNode, part: "cable", disables: true, weight: 4, minDuration: 200 * ms,
		maxDuration: 5 * second,
	},
	{
		name: "outbound cut", aims: atNode, part: "cable", disables: true, weight: 4, minDuration: 200 * ms,
		maxDuration: 5 * second,
	},
	{name: "frame loss", aims: atNode, part: "cable", weight: 4, values: 300, minDuration: second, maxDuration: 8 * second},
	{name: "throttled link", aims: atNode, part: "cable", weight: 3, minDuration: second, maxDuration: 6 * second},
	{name: "delay", aims: atNode, part: "cable", weight: 3, values: 200, minDuration: second, maxDuration: 8 * second},
	{name: "reordering", aims: atNode, part: "cable", weight: 2, values: 400, minDuration: second, maxDuration: 8 * second},
	{name: "duplication", aims: atNode, part: "cable", weight: 2, values: 500, minDuration: second, maxDuration: 8 * second},
	{name: "partition", aims: atSides, part: "network", weight: 8, minDuration: 300 * ms, maxDuration: 8 * second},
	{name: "full disk", aims: atNode, part: "disk", disables: true, weight: 4, minDuration: second, maxDuration: 6 * second},
	{name: "drain", aims: atNode, part: "drain", weight: 4, minDuration: second, maxDuration: 6 * second},
	{name: "move", aims: atNode, part: "move", weight: 6, values: 60, minDuration: 500 * ms, maxDuration: second},
	{
		name: "learner", aims: atNode, part: "role", reducesVoters: true, weight: 2, minDuration: 2 * second,
		maxDuration: 8 * second,
	},
	{
		name: "three voters", aims: atCluster, part: "voters", reducesVoters: true, weight: 2, minDuration: 3 * second,
		maxDuration: 10 * second,
	},
	{name: "pause", aims: atCluster, part: "pause", weight: 2, minDuration: second, maxDuration: 4 * second},
	{name: "profile wan", aims: atCluster, part: "profile", weight: 2, minDuration: 2 * second, maxDuration: 8 * second},
	{name: "secret rotated", aims: atCluster, part: "secret", weight: 2, minDuration: 2 * second, maxDuration: 6 * second},
	{
		name: "upgrade", aims: atNext, part: "process", disables: true, values: int(upgradeWays), minDuration: second,
		maxDuration: 3 * second,
	},
	{
		name: "downgrade", aims: atNext, part: "process", disables: true, values: int(downgradeWays),
		minDuration: 2 * second, maxDuration: 5 * second,
	},
	{name: "keepalived killed", aims: atPeer, part: "process", weight: 3, minDuration: 500 * ms, maxDuration: 6 * second},
	{name: "keepalived stopped", aims: atPeer, part: "process", weight: 3, minDuration: 500 * ms, maxDuration: 6 * second},
	{name: "peer's cable cut", aims: atPeer, part: "cable", weight: 3, minDuration: 500 * ms, maxDuration: 6 * second},
}

const (
	ms     = time.Millisecond
	second = time.Second
)
