package lab

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// Options configures [Create].
type Options struct {
	// Hosts is the number of hosts, named node1, node2, ...
	Hosts int
	// SecondNetwork gives every host except the client a second interface, eth1, on a second bridge.
	SecondNetwork bool
	// Dir receives the logs and the hosts' directories. If it is empty, the lab uses a temporary directory and
	// removes it on Close.
	Dir string
	// InMemory puts the temporary directory on a tmpfs, if the machine has a suitable one. Real hosts have a disk each,
	// but the lab's hosts share one with everything else on the machine, and a planned move waits for fsync.
	InMemory bool
	// Keep preserves the namespaces and the directory after Close, for debugging. The next process that calls Create
	// removes the namespaces.
	Keep bool
}

// Lab is a running test network. It is safe for concurrent use.
type Lab struct {
	// ID is unique among the labs of one process.
	ID string
	// Dir holds the logs and one directory for each host.
	Dir string
	// Switch is the namespace of the bridges br0 and br1. Its ports are named
	// after the hosts.
	Switch *Namespace
	// Hosts are node1, node2, ... and those added later.
	Hosts []*Host
	// Client is a machine on the hosts' segment that belongs to no cluster.
	Client *Host

	options   Options
	removeDir bool

	mu        sync.Mutex // guards the fields below, and Hosts while a host is added
	blocked   map[hostPair]bool
	split     map[hostPair]bool
	damage    map[*Port]damageState
	hostLoss  uint32 // in parts per thousand
	processes []*Process
	closed    bool
}

// Available returns nil if this process can create labs, and otherwise an error that names what is missing.
func Available() error {
	err := onFreshThread(func() error { return unix.Unshare(unix.CLONE_NEWNET) })
	if err != nil {
		return fmt.Errorf("network namespaces need root (CAP_SYS_ADMIN and CAP_NET_ADMIN): %w", err)
	}
	return nil
}

// Create removes stale labs and builds a new one, which the caller must close. If Create fails or ctx is done, it
// leaves nothing behind.
func Create(ctx context.Context, options Options) (*Lab, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	if _, err := Sweep(); err != nil {
		return nil, err
	}
	l := &Lab{
		options: options,
		blocked: map[hostPair]bool{},
		split:   map[hostPair]bool{},
		damage:  map[*Port]damageState{},
	}
	if err := l.build(ctx); err != nil {
		l.options.Keep = false
		return nil, errors.Join(fmt.Errorf("create lab: %w", err), l.Close())
	}
	return l, nil
}

func (l *Lab) build(ctx context.Context) error {
	var id [3]byte
	rand.Read(id[:])
	l.ID = hex.EncodeToString(id[:])
	if err := l.makeDir(); err != nil {
		return err
	}
	if err := l.makeSwitch(); err != nil {
		return err
	}
	client, err := l.newHost("client", clientNumber, l.networks())
	if err != nil {
		return err
	}
	l.Client = client
	for n := 1; n <= l.options.Hosts; n++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := l.AddHost(fmt.Sprintf("node%d", n)); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) makeDir() error {
	if l.options.Dir != "" {
		dir, err := filepath.Abs(l.options.Dir)
		if err != nil {
			return err
		}
		l.Dir = dir
		return os.MkdirAll(dir, 0o755)
	}
	parent := os.TempDir()
	if l.options.InMemory {
		parent = MemoryDir()
	}
	dir, err := os.MkdirTemp(parent, "vipd-lab-")
	l.Dir = dir
	l.removeDir = true
	return err
}

// AddHost connects another host to the network. An existing partition does not affect the new host.
func (l *Lab) AddHost(name string) (*Host, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.Hosts)+1 >= clientNumber {
		return nil, fmt.Errorf("add host %s: the network is full", name)
	}
	h, err := l.newHost(name, len(l.Hosts)+1, l.networks())
	if err != nil {
		return nil, fmt.Errorf("add host %s: %w", name, err)
	}
	l.Hosts = append(l.Hosts, h)
	return h, nil
}

// networks returns the number of networks that each host is connected to.
func (l *Lab) networks() int {
	if l.options.SecondNetwork {
		return 2
	}
	return 1
}

// Host returns the named host, or nil.
func (l *Lab) Host(name string) *Host {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range append(l.Hosts[:len(l.Hosts):len(l.Hosts)], l.Client) {
		if h != nil && h.Name == name {
			return h
		}
	}
	return nil
}

// Close kills the lab's processes, waits for those that the lab started, and removes the namespaces and the temporary
// directory. Close is idempotent.
func (l *Lab) Close() error {
	l.mu.Lock()
	closed, processes := l.closed, l.processes
	l.closed = true
	hosts := append(l.Hosts[:len(l.Hosts):len(l.Hosts)], l.Client)
	l.mu.Unlock()
	if closed {
		return nil
	}
	for _, p := range processes {
		p.kill()
	}
	for _, p := range processes {
		<-p.done
	}
	relays := stopRelays(hosts)
	if l.options.Keep {
		return relays
	}
	return errors.Join(relays, l.removeAll(hosts))
}

func (l *Lab) removeAll(hosts []*Host) error {
	var errs []error
	for _, h := range hosts {
		if h != nil {
			errs = append(errs, h.remove())
		}
	}
	if l.Switch != nil {
		errs = append(errs, l.Switch.remove())
	}
	if l.removeDir && l.Dir != "" {
		errs = append(errs, os.RemoveAll(l.Dir))
	}
	return errors.Join(errs...)
}

func (l *Lab) hostDir(name string) (string, error) {
	dir := filepath.Join(l.Dir, name)
	return dir, os.MkdirAll(dir, 0o755)
}
