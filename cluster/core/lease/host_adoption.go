package lease

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
	hostclock "vipd/vip/clock"
)

// SaveHold leaves the lease and the addresses to the next process. It fills in hold.Until and hold.Boot.
func (h *Host) SaveHold(hold storage.RestartHold) error {
	now := h.options.Clock.Now
	deadline := h.Gate.Deadline()
	if !h.Gate.Fence.Status().IsOpen || !now().Before(deadline) {
		return errors.New("keep the addresses for a restart: the lease has expired")
	}
	bootID, err := h.options.Kernel.BootID()
	if err != nil {
		return err
	}
	// The kernel must not expire the addresses before the next process refreshes them.
	if err := h.Refresh(); err != nil {
		return fmt.Errorf("keep the addresses for a restart: %w", err)
	}
	hold.Boot = bootID
	hold.Until = int64(deadline)
	if err := h.options.Dir.SaveHold(hold); err != nil {
		return err
	}
	left := hostclock.TimeoutWithin(deadline.Sub(now())).Round(time.Millisecond)
	h.options.Log.Info("addresses stay for a restart", "addresses", len(hold.Addresses), "for", left)
	return nil
}

// takeHold reads and deletes what the previous process saved with SaveHold, and reports whether its lease may be
// continued. It returns the zero value if there is none.
func (h *Host) takeHold() (hold storage.RestartHold, mayAdopt bool, err error) {
	log := h.options.Log
	hold, found, err := h.options.Dir.TakeHold()
	if errors.Is(err, storage.ErrDamaged) {
		log.Warn("cannot read the previous process's restart-hold; removing its addresses", "error", err)
		return storage.RestartHold{}, false, nil
	}
	if err != nil || !found {
		return storage.RestartHold{}, false, err
	}
	bootID, err := h.options.Kernel.BootID()
	if err != nil {
		return hold, false, err
	}
	left := uptime.Instant(hold.Until).Sub(h.options.Clock.Now())
	predecessor := promise.Origin{BootID: hold.Boot, Suspended: hold.Suspended}
	if err := predecessor.CheckAdoption(promise.Origin{BootID: bootID, Suspended: h.options.Clock.Suspended()}, left); err != nil {
		log.Warn("cannot adopt the previous process's lease", "error", err)
		return hold, false, nil
	}
	return hold, true, nil
}

// adopt takes over the addresses that are still on the host and still pass the fence. That may be fewer than hold
// lists, if the data directory was restored from a copy. After an error the caller cleans up as after a crash.
func (h *Host) adopt(hold storage.RestartHold, fence platform.Fence) error {
	adopted := &Adopted{RestartHold: hold, permits: map[string]platform.Permit{}}
	if err := json.Unmarshal(hold.LeaseState, &adopted.Client); err != nil {
		return fmt.Errorf("decode the lease: %w", err)
	}
	onHost, err := h.Adopt(fence.Guarded())
	if err != nil {
		return err
	}
	passing := fence.Passing()
	var ips []netip.Addr
	for _, address := range onHost {
		if ip := address.Prefix.Addr(); slices.Contains(passing, ip) {
			adopted.OnHost = append(adopted.OnHost, address)
			ips = append(ips, ip)
		}
	}
	if err := h.Refresh(); err != nil {
		h.options.Log.Warn("cannot refresh adopted addresses", "error", err) // the Server tries again
	}
	deadline := uptime.Instant(hold.Until)
	h.Gate.Adopt(ips, deadline)
	h.RestartHold.Adopted = adopted
	left := deadline.Sub(h.options.Clock.Now()).Round(time.Millisecond)
	h.options.Log.Info("adopted the previous process's addresses", "addresses", len(ips), "left", left)
	return nil
}
