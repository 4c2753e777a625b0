package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"
)

// Guard lists the addresses that the fence guards, so that the next start can guard them before it knows the cluster's
// state.
type Guard struct {
	Index     uint64       `json:"index"` // of the state that has these addresses
	Addresses []netip.Addr `json:"addresses"`
	// Shared are the addresses of which only ARP and neighbour discovery are guarded.
	Shared []netip.Addr `json:"shared,omitempty"`
}

// SaveGuard durably replaces the guarded addresses.
func (d *Dir) SaveGuard(g Guard) error { return d.save("guard", g) }

// Guard returns the list that SaveGuard saved last. It is empty if there is none.
func (d *Dir) Guard() (Guard, error) {
	g, _, err := load[Guard](d, "guard")
	return g, err
}

// PeekGuard is [Dir.Guard] for a directory that another process may have locked.
func PeekGuard(path string) (Guard, error) { return (&Dir{path: path}).Guard() }

// RestartHold is what a daemon passes to its successor during a restart-hold: its lease and its addresses.
type RestartHold struct {
	// LeaseState is the lease client's state, which this package does not interpret.
	LeaseState json.RawMessage `json:"promises"`
	// Index is the newest state that the daemon acted on. With an older one, its successor might release addresses.
	Index uint64 `json:"index"`
	Until int64  `json:"until"` // expiry of the lease, in nanoseconds of the lease clock
	Boot  string `json:"boot"`  // the host's boot ID; after another boot, Until is invalid
	// Suspended is how long the host had been suspended since boot. Another suspension invalidates Until.
	Suspended time.Duration `json:"asleep"`
	// Addresses are configured on the host. The next start needs the list if the fence is gone.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// SaveHold saves what a restart-hold leaves to the next start.
func (d *Dir) SaveHold(h RestartHold) error { return d.save("hold", h) }

// CheckHold returns the error that SaveHold would return now, for example on a full disk. It leaves no file behind.
func (d *Dir) CheckHold() error {
	if err := d.SaveHold(RestartHold{}); err != nil {
		return err
	}
	_, _, err := d.TakeHold()
	return err
}

// TakeHold returns what SaveHold saved, and whether there was anything. It deletes the file first, even if it is
// damaged, so that a hold is never adopted twice.
func (d *Dir) TakeHold() (RestartHold, bool, error) {
	h, found, err := load[RestartHold](d, "hold")
	if !found && err == nil {
		return RestartHold{}, false, nil
	}
	if err := errors.Join(os.Remove(d.file("hold")), syncDir(d.disk, d.path)); err != nil {
		return RestartHold{}, false, fmt.Errorf("take hold: %w", err)
	}
	return h, found, err
}
