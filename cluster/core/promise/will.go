package promise

import (
	"math"
	"time"
)

// Will returns the request that ends a client's session with a voter of the given configuration, so that the next in line need not
// wait for the lease. Like any request that names no session, it says that the client relies on none of the voter's grants.
//
// It may be sent only when that will be true for ever: the client is dead, its host serves nothing, and no process can resume it.
// From then on it does not matter when the request arrives, or how often, because the next client of the host has another ID.
func Will(id LeaseID, config uint64, lease time.Duration) RenewRequest {
	return RenewRequest{LeaseID: id, Number: math.MaxUint64, Lease: lease, ConfigIndex: config}
}
