// Package mesh finds the members of a cluster, and sends them datagrams.
//
// [Gossip] runs memberlist, which reports who is reachable. On the same port it sends and receives encrypted datagrams,
// which carry the lease's messages. [Peers] finds the other members, also at new addresses. [Links] carries all of
// that, and the connections of Raft, over every link that works.
package mesh
