package world

import (
	"time"

	"vipd/cluster/core/state"
)

// serviceLink is an interface on every host that stands in for a service such as nginx. The simulator runs no real
// programs, but health checks can watch an interface.
const serviceLink = "svc0"

// ServiceCheck returns a health check that fails on a host while its service is down.
func ServiceCheck() state.Check {
	return state.Check{
		Name: "service", Interface: serviceLink, About: state.AboutHost,
		Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1,
	}
}

// SetService starts or stops the service that ServiceCheck watches.
func (h *Host) SetService(up bool) {
	h.world.note("the service on %s is up: %t", h.Name, up)
	h.serviceDown.Store(!up)
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.world.sampleFaults()
}
