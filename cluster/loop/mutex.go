package loop

import "sync"

// Mutex is a sync.Mutex that may be held while waiting for the kernel, a disk or a peer. In the simulator such waits
// take virtual time, and virtual time stands still while a goroutine is blocked on a sync.Mutex (see testing/synctest).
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

// Unlock releases the mutex.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.locked = false
	m.freed.Signal()
}
