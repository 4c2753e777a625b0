package world

import "slices"

// processMemory is a host's runtime store, as seen by a process.
type processRuntimeStore struct {
	*process
}

// Load implements platform.RuntimeStore.
func (m processRuntimeStore) Load() ([]byte, error) {
	w := m.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.host.runtimeStore, nil
}

// Save implements platform.RuntimeStore.
func (m processRuntimeStore) Save(data []byte) error {
	w := m.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.dead {
		return errKilled
	}
	m.host.runtimeStore = slices.Clone(data)
	return nil
}
