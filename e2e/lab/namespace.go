package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// netnsDir is where iproute2 keeps the names of namespaces.
const netnsDir = "/run/netns"

// Namespace is one network namespace of a lab.
type Namespace struct {
	// Name is the name under /run/netns.
	Name string

	handle netns.NsHandle
	nl     *netlink.Handle
}

// newNamespace creates a namespace, sets the sysctls in it, and brings up its loopback interface. Each sysctl is a
// path below /proc/sys/net and a value.
func newNamespace(name string, sysctls [][2]string) (*Namespace, error) {
	ns := &Namespace{Name: name, handle: netns.None()}
	err := onFreshThread(func() error {
		err := mountNetnsDir()
		if err != nil {
			return err
		}
		if ns.handle, err = netns.NewNamed(name); err != nil {
			return err
		}
		return writeSysctls(sysctls)
	})
	if err == nil {
		err = ns.open()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create namespace %s: %w", name, err), ns.remove())
	}
	return ns, nil
}

// mountNetnsDir makes /run/netns a shared mount, as the first `ip netns add` on a machine does. If ip did that later,
// its mount would hide the lab's namespaces, and they could not be removed.
func mountNetnsDir() error {
	if err := os.MkdirAll(netnsDir, 0o755); err != nil {
		return err
	}
	err := unix.Mount("", netnsDir, "", unix.MS_SHARED|unix.MS_REC, "")
	if errors.Is(err, unix.EINVAL) { // The directory is not a mount point yet.
		err = errors.Join(
			unix.Mount(netnsDir, netnsDir, "", unix.MS_BIND|unix.MS_REC, ""),
			unix.Mount("", netnsDir, "", unix.MS_SHARED|unix.MS_REC, ""),
		)
	}
	if err != nil {
		return fmt.Errorf("mount %s: %w", netnsDir, err)
	}
	return nil
}

func (ns *Namespace) open() error {
	var err error
	if ns.nl, err = netlink.NewHandleAt(ns.handle, unix.NETLINK_ROUTE); err != nil {
		return err
	}
	lo, err := ns.nl.LinkByName("lo")
	if err != nil {
		return err
	}
	return ns.nl.LinkSetUp(lo)
}

func writeSysctls(sysctls [][2]string) error {
	for _, s := range sysctls {
		path := filepath.Join("/proc/sys/net", s[0])
		if err := os.WriteFile(path, []byte(s[1]), 0); err != nil {
			return err
		}
	}
	return nil
}

// Do runs fn inside the namespace, on a dedicated OS thread. Sockets that fn opens stay in the namespace, but
// goroutines that fn starts run outside it. fn runs on another goroutine, so it must not call t.Fatal or t.FailNow.
func (ns *Namespace) Do(fn func() error) error {
	return onFreshThread(func() error {
		if err := netns.Set(ns.handle); err != nil {
			return fmt.Errorf("enter namespace %s: %w", ns.Name, err)
		}
		return fn()
	})
}

// remove kills the processes in the namespace and deletes its name, after which the kernel frees the namespace. It is
// not an error if the namespace is already gone.
func (ns *Namespace) remove() error {
	if ns.nl != nil {
		ns.nl.Close()
	}
	if ns.handle.IsOpen() {
		ns.handle.Close()
	}
	return removeNamed(ns.Name)
}

// onFreshThread runs fn on a thread that is discarded afterwards, so fn may change the thread's namespaces without
// restoring them. It never uses the main thread, which cannot exit and which /proc/self describes.
func onFreshThread(fn func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			// This goroutine blocks the main thread while it waits, so the recursive call gets a different one.
			done <- onFreshThread(fn)
			runtime.UnlockOSThread()
			return
		}
		// The thread stays locked, so the runtime terminates it when this goroutine returns.
		done <- fn()
	}()
	return <-done
}
