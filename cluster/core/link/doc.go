// Package link keeps track of the links between this node and its peers. It is pure: package mesh has the sockets.
//
// A link is one way to reach a peer. There are two kinds:
//
//   - Each address that the peer listens on is an IP link, which carries datagrams and TCP connections.
//   - A network of virtual IPs that both hosts are on is a frame link, which carries datagrams in Ethernet frames.
//
// The rest of the node names a peer by one address, and [Table] turns that into links. A datagram takes all of them at once, and
// the receiver discards the copies, so the failure of a link loses nothing and no timer has to notice it. A connection takes one
// link, and is closed when that link falls behind another, so that its owner dials again.
//
// Probes tell which links work, and carry the addresses of their sender. Two nodes that have one address each and no frame link
// exchange none.
//
// No safety rule depends on this package: the lease protocol tolerates datagrams that are lost, duplicated or misdirected.
package link
