package lease

import "vipd/cluster/core/promise"

// Want is a node's place in line for an address. It is all that the callers of [Lease.Claim] need to know of the protocol.
type Want = promise.Want

// The special ranks of a Want. A positive rank is a successor's place in line.
const (
	Chosen = promise.Chosen // the node is assigned the address
	None   = promise.None   // the node does not want the address
	Leave  = promise.Leave  // the node keeps the address until another one is chosen, but does not acquire it again
)
