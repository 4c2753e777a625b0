package check

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/vip/announce"
)

// neighbourRequests is the maximum number of requests in one run. One reply is enough.
const neighbourRequests = 3

// arpRunner checks that a host replies to ARP or neighbour discovery. It bypasses the kernel's neighbour table, whose
// entries outlive their hosts.
func arpRunner(a *state.ARPCheck, timeout time.Duration, replica consensus.Replica) runFunc {
	return func(ctx context.Context) outcome {
		ip, err := netip.ParseAddr(a.Address)
		if err != nil {
			return failed(err)
		}
		wait := requestTimeout(timeout, neighbourRequests)
		return countReplies(neighbourRequests, 1, func(int) error {
			found, err := announce.Resolve(ctx, a.Interface, []netip.Addr{ip}, replica.View().VirtualAddresses(), wait)
			if err == nil && found[ip] == nil {
				err = os.ErrDeadlineExceeded
			}
			return requestError(err, wait)
		})
	}
}

// requestError shortens the error of an ARP or echo request for a check's status, which has no use for socket
// addresses.
func requestError(err error, wait time.Duration) error {
	var call *os.SyscallError
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("no reply within %v", wait)
	case errors.As(err, &call):
		return call.Err
	}
	return err
}
