package world

import "time"

// Halt stops the daemon's process, like SIGSTOP. The kernel keeps running.
func (h *Host) Halt() { h.setStopped("%s's daemon receives SIGSTOP", true) }

// Continue continues the daemon's process, like SIGCONT.
func (h *Host) Continue() { h.setStopped("%s's daemon receives SIGCONT", false) }

func (h *Host) setStopped(event string, stopped bool) {
	w := h.world
	w.note(event, h.Name)
	w.mu.Lock()
	defer w.mu.Unlock()
	if h.process != nil {
		h.process.halt(stopped)
	}
}

// Pause pauses the whole machine, including its clocks, as a hypervisor does. The machine cannot detect that.
func (h *Host) Pause() {
	h.world.note("%s is paused", h.Name)
	h.changeClockRates(0, 0)
}

// Resume ends a pause.
func (h *Host) Resume() {
	h.world.note("%s is resumed", h.Name)
	h.changeClockRates(1, 1)
}

// Suspend suspends the machine to RAM. Unlike after a pause, the lease clock afterwards includes the time that has
// passed, but only to the second.
func (h *Host) Suspend() (resume func()) {
	w := h.world
	w.note("%s is suspended", h.Name)
	began := time.Now()
	h.changeClockRates(0, 0)
	return func() {
		measured := int64(max(time.Since(began).Round(time.Second), time.Second))
		w.mu.Lock()
		h.hardware.at += measured
		h.asleep += measured
		for t := range h.timers {
			if t.firesOnResume {
				t.fire()
			}
		}
		w.mu.Unlock()
		h.Resume()
	}
}

// Run sets the rates of the host's clocks: that of the hardware, and that of the system time, which a time
// synchronization client may slew by up to an eighth.
func (h *Host) SetClockRates(hardware, corrected float64) {
	h.world.note("%s's clock runs at %.4f, its corrected time at %.4f", h.Name, hardware, corrected)
	h.changeClockRates(hardware, corrected)
}

// setClockRates changes the rates of both clocks. A rate of 0 also stops the daemon.
func (h *Host) changeClockRates(hardware, corrected float64) {
	w := h.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if hardware != 0 && h.hardware.rate == 0 {
		h.resumed = time.Now()
	}
	w.change(h, func() {
		h.hardware.set(hardware)
		h.kernelTime.set(corrected)
	})
	for t := range h.timers {
		t.arm()
	}
	if h.process != nil {
		h.process.halt(hardware == 0)
	}
}
