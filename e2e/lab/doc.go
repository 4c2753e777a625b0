// Package lab builds a small test network from Linux network namespaces: a few hosts, a client, and a switch that
// connects them. No traffic leaves the lab.
//
// Each namespace is named /run/netns/vipd-<pid>-<id>-<host>, where pid is the process that created the lab. You can
// therefore enter a host with "ip netns exec", and [Create] can call [Sweep] to remove labs whose process was killed.
//
// The switch is one bridge (two with [Options.SecondNetwork]) without spanning tree, forwarding delay or multicast
// snooping. A host's cable is the veth pair between its interface and its bridge port. [Port] injects faults into a
// cable, and [Lab.Partition] separates groups of hosts.
//
// The package requires root. [Available] reports what is missing.
package lab
