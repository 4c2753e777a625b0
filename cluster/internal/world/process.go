package world

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"vipd/bond"
	"vipd/cluster"
	"vipd/cluster/core"
	"vipd/cluster/platform"
	"vipd/cluster/status/metrics"
	"vipd/storage"
)

// errKilled is returned to the remaining goroutines of a killed process.
var errKilled = errors.New("the process was killed")

// process is one incarnation of a host's daemon. The world's mu guards the fields that change.
type process struct {
	host          *Host
	startedAt     time.Time
	node          *cluster.Node
	dir           *storage.Dir
	end           context.CancelFunc
	ended         chan struct{}
	err           error // valid once ended is closed
	stopRequested bool
	dead          bool // the process was killed, so its goroutines no longer have any effect
	stopped       bool // by SIGSTOP, or because the host is paused
	continued     *sync.Cond
	delayed       []func() // effects that take place when the process continues
	status        memberStatus
	helper        *helper

	// A request of vipctl runs in the caller's goroutine, but must not outlive the process.
	serving  context.Context
	requests sync.WaitGroup
}

// start starts the daemon with the data on the host's disk. It returns when the daemon is ready or has failed.
func (h *Host) start() (*process, error) {
	p := &process{host: h, startedAt: time.Now(), ended: make(chan struct{}), continued: sync.NewCond(&h.world.mu)}
	dir, err := storage.OpenOn(h.disk, h.disk.path)
	if err != nil {
		return nil, err
	}
	p.dir = dir
	p.helper = newHelper(p)
	log := h.world.journal.of(p)
	ready := make(chan struct{})
	o := cluster.Options{
		Options: core.Options{
			Name:         h.Name,
			Version:      "world",
			Listen:       h.listen()[0],
			AlsoListen:   h.listen()[1:],
			GossipPort:   7956 + h.portOffset,
			ClusterPort:  7957 + h.portOffset,
			Fence:        true,
			Dir:          p.dir,
			LogBytes:     h.world.setup.LogBytes,
			Logger:       log,
			Clock:        processClock{p},
			Alarms:       platform.Alarms{Scripts: p.helper.scriptAlarm, Addresses: p.helper.addressAlarm},
			Network:      p,
			Kernel:       processKernel{p},
			RuntimeStore: processRuntimeStore{p},
			Will:         p.helper,
			Programs:     p.helper,
			Systemd:      processSystemd{p},
			Permits:      processSystemd{p},
		},
		Counters:      metrics.NewCounters(),
		Links:         bond.NewMonitor(log, bond.NoLinks),
		Socket:        func() (net.Listener, error) { return platform.IdleListener(), nil },
		Ready:         func() { close(ready) },
		Bootstrap:     h.world.bootstrap,
		IsBooting:     h.booting.Load,
		ScriptDigest:  func(context.Context, string) string { return "" },
		WithoutStatus: h.world.setup.WithoutStatus,
	}
	if h.world.setup.WithAdversary {
		o.ReplaceControl = h.world.controlUntilHijacked
	}
	if h.isWitness() {
		o.Witness = true
		o.Fence = false
		o.Kernel = platform.Unprivileged(o.Kernel)
		o.Advertise = fmt.Sprintf("witness.example:%d", o.GossipPort)
	}
	p.node = cluster.New(o)
	ctx, end := context.WithCancel(context.Background())
	p.end = end
	serving, stopServing := context.WithCancel(context.Background())
	p.serving = serving
	go func() {
		defer close(p.ended)
		err := p.node.Run(ctx)
		h.world.mu.Lock()
		stopServing()
		h.world.mu.Unlock()
		p.requests.Wait()
		p.err = errors.Join(err, p.dir.Close())
	}()
	select {
	case <-ready:
		return p, nil
	case <-p.ended:
		end()
		return nil, p.err
	}
}

// beginRequest reports whether the process still accepts a request. If so, the caller must call p.requests.Done.
func (p *process) beginRequest() bool {
	p.host.world.mu.Lock()
	defer p.host.world.mu.Unlock()
	if p.serving.Err() != nil {
		return false
	}
	p.requests.Add(1)
	return true
}

// act performs an externally visible effect of the process. The effect is delayed while the process is stopped, and
// dropped if the process is dead. The caller holds the world's mu.
func (p *process) act(do func()) {
	switch {
	case p.dead:
	case p.stopped:
		p.delayed = append(p.delayed, do)
	default:
		do()
	}
}

// halt stops or continues the process. The caller holds the world's mu.
func (p *process) halt(stopped bool) {
	if p.dead || p.stopped == stopped {
		return
	}
	p.stopped = stopped
	if stopped {
		return
	}
	for _, do := range p.delayed {
		do()
	}
	p.delayed = nil
	p.wake()
}

// wake wakes all goroutines of the process that wait in the kernel. The caller holds the world's mu.
func (p *process) wake() {
	n := p.host.world.network
	p.continued.Broadcast()
	p.host.reloaded.Broadcast()
	for t := range p.host.timers {
		t.changed.Broadcast()
	}
	for _, s := range n.packets {
		s.changed.Broadcast()
	}
	for _, s := range n.vrrpSockets {
		s.changed.Broadcast()
	}
	for _, l := range n.listeners {
		l.changed.Broadcast()
	}
	for _, s := range n.streams {
		s.changed.Broadcast()
	}
}
