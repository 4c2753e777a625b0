package world

import "time"

// Halt stops the daemon's process with SIGSTOP. The kernel keeps running.
func (h *Host) Halt() {
	h.world.fault(func() { h.setStopped(true) }, "the daemon on %s receives SIGSTOP", h.Name)
}

// Continue continues the daemon's process with SIGCONT.
func (h *Host) Continue() {
	h.world.fault(func() { h.setStopped(false) }, "the daemon on %s receives SIGCONT", h.Name)
}

// setStopped stops or continues the daemon, if there is one. The caller holds the world's mu.
func (h *Host) setStopped(stopped bool) {
	if h.process != nil {
		h.process.halt(stopped)
	}
}

// Pause pauses the whole machine, including its clocks, as a hypervisor does. The machine cannot detect that.
func (h *Host) Pause() { h.world.fault(func() { h.setClockRates(0, 0) }, "%s is paused", h.Name) }

// Resume ends a pause.
func (h *Host) Resume() { h.world.fault(func() { h.setClockRates(1, 1) }, "%s is resumed", h.Name) }

// Suspend suspends the machine to RAM. Unlike after a pause, the lease clock afterwards includes the time that has
// passed, but only to the second.
func (h *Host) Suspend() (resume func()) {
	began := time.Now()
	var boot int
	h.world.fault(func() {
		boot = h.boots
		h.setClockRates(0, 0)
	}, "%s is suspended", h.Name)
	wake := func() {
		if h.boots != boot {
			return // An operator has rebooted the machine meanwhile.
		}
		measured := int64(max(time.Since(began).Round(time.Second), time.Second))
		h.hardware.at += measured
		h.asleep += measured
		for t := range h.timers {
			if t.firesOnResume {
				t.fire()
			}
		}
		h.setClockRates(1, 1)
	}
	return func() { h.world.fault(wake, "%s wakes up", h.Name) }
}

// SetClockRates sets the rates of the host's hardware clock and of its system time, which a time synchronization
// client may slew by up to an eighth. A rate of 1 is exact.
func (h *Host) SetClockRates(hardware, system float64) {
	h.world.note("the hardware clock of %s runs at %.4f, and its system time at %.4f", h.Name, hardware, system)
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.setClockRates(hardware, system)
}

// setClockRates changes the rates of both clocks. A rate of 0 also stops the daemon. The caller holds the world's mu.
func (h *Host) setClockRates(hardware, system float64) {
	if hardware != 0 && h.hardware.rate == 0 {
		h.resumed = time.Now()
	}
	h.world.change(h, func() {
		h.hardware.set(hardware)
		h.kernelTime.set(system)
	})
	for t := range h.timers {
		t.arm()
	}
	if h.newest != nil {
		h.newest.helper.scriptAlarm.arm()
		h.newest.helper.addressAlarm.arm()
	}
	if permit := h.service.permit; permit != nil {
		permit.arm()
	}
	h.setStopped(hardware == 0)
}
