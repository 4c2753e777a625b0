package clustertest

import (
	"errors"

	"vipd/cluster/platform"
	"vipd/vip/fence"
)

// KernelFence is a fake platform.Fence that records whether it is open.
type KernelFence struct {
	platform.Fence // nil, so the remaining methods panic
	IsOpen         bool
	Shuts          int   // the number of calls of Shut
	OpenErr        error // returned by Open
	ExtendErr      error // returned by Extend; any error but fence.ErrStalled also closes the fence
}

// Open implements platform.Fence.
func (f *KernelFence) Open(int64) error {
	f.IsOpen = f.OpenErr == nil
	return f.OpenErr
}

// Detach implements platform.Fence.
func (f *KernelFence) Detach() {}

// Restore implements platform.Fence.
func (f *KernelFence) Restore() error {
	f.IsOpen = false
	return nil
}

// Shut implements platform.Fence.
func (f *KernelFence) Shut() error {
	f.IsOpen = false
	f.Shuts++
	return nil
}

// Extend implements platform.Fence.
func (f *KernelFence) Extend(int64) error {
	if f.ExtendErr != nil && !errors.Is(f.ExtendErr, fence.ErrStalled) {
		f.IsOpen = false
	}
	return f.ExtendErr
}
