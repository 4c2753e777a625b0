// Package probe watches addresses from a client on their segment. It measures downtime, identifies the host that
// serves each address, and detects split brain.
//
// # Requests
//
// The probe builds its own frames and sends them on a packet socket. Each address gets three streams of requests:
//
//   - Echo: an ICMP echo request to the MAC address that a client would have in its neighbour cache, which is the one
//     from the latest gratuitous ARP or unsolicited neighbour advertisement. See [Options.Relearn].
//   - Resolve: a broadcast ARP request, or a neighbour solicitation to the solicited-node multicast group.
//   - Census: an echo request and an ARP request or neighbour solicitation to every known host by unicast. This finds
//     a second holder to which the switch would never forward a client's frames.
//
// # Results
//
// An outage is the time between two consecutive replies of a stream, measured with kernel timestamps. Its resolution
// is one probe interval. An outage that lasts until the end of the recording is marked as open. The probe also records
// its own stalls, and reports how much of each outage they cover.
//
// The probe reports a split brain if it receives replies from host X, then Y, then X again within [Options.Window],
// and each request was sent after the previous reply arrived. Y then served the address between two instants at which
// X served it. Replies are ordered by the kernel's timestamps, so a prober that reads them late cannot confuse the order.
//
// When the replying host changes, the probe sends an extra census round at once. If X still replies, that proves an
// overlap even of less than a millisecond. If X misses the round, it has handed the address over, and a quick handover
// back to X does not count as split brain.
//
// With [Options.EvidenceDir], the probe keeps the packet capture and the logs of any run with a split brain.
//
// Broadcast requests are not used as proof, because an ARP reply does not identify its request. The census rotates
// its sender address for that reason, and uses only the echo replies of a host whose link is slow. A reply from a VRRP
// virtual MAC address is attributed to the host that the request was sent to, or to no host for a broadcast request.
package probe
