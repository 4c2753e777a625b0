// Package connections lists, tickles and aborts the TCP connections of virtual IP addresses, and deletes the conntrack entries and
// cached routes that would keep their other traffic from following a move.
//
// A client that waits for data does not notice that its server has gone. The new holder cannot simply send it an RST,
// because a valid RST needs a sequence number that only the two ends knew. It sends a tickle instead: a segment with a
// wrong sequence number, which the client must acknowledge (RFC 9293, section 3.10.7.4). The new holder's kernel has no
// socket for that acknowledgement, and answers it with a valid RST. If the connection is alive, both ends ignore the
// exchange.
//
// The daemon runs at real-time priority, often on a single thread. All functions here therefore work in bursts of about a
// millisecond, and rest in between. They act in the network namespace of the calling thread.
package connections
