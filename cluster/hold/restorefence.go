package hold

import (
	"fmt"
	"time"
)

// restoreFence restores a fence that another program removed, or that the kernel refused to change. The new one is
// shut, so addresses may stay on the host. If it cannot be restored, nothing silences the addresses, and they are
// removed.
func (r *Reconciler) restoreFence() bool {
	err := r.Host.Gate.Restore()
	if err == nil {
		r.unfencedSince = time.Time{}
		return true
	}
	r.Log.Error("no fence: taking the addresses off this host", "error", err)
	r.Clear()
	switch {
	case r.unfencedSince.IsZero():
		r.unfencedSince = time.Now()
	case time.Since(r.unfencedSince) > removalTimeout:
		r.Fatal.Report(fmt.Errorf("nothing enforces the lease: %w", err))
	}
	return false
}
