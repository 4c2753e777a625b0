package storage

// diskLock is a mutex that may be held while waiting for the disk. It is a channel because virtual time
// (testing/synctest) stands still while a goroutine waits for a sync.Mutex.
type diskLock chan struct{}

func newDiskLock() diskLock { return make(diskLock, 1) }

func (l diskLock) Lock()   { l <- struct{}{} }
func (l diskLock) Unlock() { <-l }
