package world

import "slices"

// processMemory is a host's runtime store, as seen by a process.
type processMemory struct {
	*process
}

// Load implements machine.RuntimeStore.
func (m processMemory) Load() ([]byte, error) {
	w := m.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.host.memory, nil
}

// Save implements machine.RuntimeStore.
func (m processMemory) Save(data []byte) error {
	w := m.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.dead {
		return errKilled
	}
	m.host.memory = slices.Clone(data)
	return nil
}
