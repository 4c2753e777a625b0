package loop

import "sync"

// Mutex works like sync.Mutex. It is for what stays locked while the kernel, a disk or another node is waited for. That may take
// virtual time in a simulated world, where time would stand still while a goroutine waits for a sync.Mutex (see testing/synctest).
type Mutex struct {
	mu     sync.Mutex
	freed  sync.Cond
	locked bool
}

// Lock waits until the mutex is free, and locks it.
func (m *Mutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.freed.L = &m.mu
	for m.locked {
		m.freed.Wait()
	}
	m.locked = true
}

// Unlock frees the mutex for the next goroutine.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.locked = false
	m.freed.Signal()
}
