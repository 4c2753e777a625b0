package probe

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const (
	// helloInterval is the interval between a node's hellos. While all is well, it evaluates those of others at the same beat.
	helloInterval = 300 * time.Millisecond
	// doubtInterval is the interval between its evaluations while a hello is overdue or a port is under suspicion.
	doubtInterval = helloInterval / 3
	// lateAfter is how long a peer's hellos may be absent before they are late. One that merely arrives after the beat is not.
	lateAfter = helloInterval + doubtInterval/2
	// helloTimeout is how long a peer's hellos may be absent before they count as missing. Two in a row may be lost.
	helloTimeout = 7 * helloInterval / 2
	// stallWindow is how close together two stalls of this node must be to indicate an overload.
	stallWindow = 10 * helloInterval
	// overloadMemory is how long this node then counts as overloaded.
	overloadMemory = 10 * helloInterval
)

// SegmentKernel is the part of [platform.Kernel] that a Segment probe uses.
type SegmentKernel interface {
	Resolver
	OpenHelloSocket(iface string) (platform.HelloSocket, error)
	Neighbors(iface string, skip func(net.HardwareAddr) bool) ([]netip.Addr, error)
}

// Links knows what lies below the interfaces, like [bond.Monitor].
type Links interface {
	NotePeers(iface string, macs []net.HardwareAddr) error
	Guests(iface string) (isGuest func(net.HardwareAddr) bool, err error)
}

// SegmentOptions configure a Segment probe.
type SegmentOptions struct {
	Node      string // the name of this node
	ClusterID string // hellos of other clusters are ignored
	Log       *slog.Logger
	Health    *health.Store
	Kernel    SegmentKernel
	Links     Links
	Listen    []netip.Addr // the addresses on which this node listens
	// LosesRenewals is [UDP.LosesFromAll].
	LosesRenewals func() bool
	// UseFrames gives the core its frame links.
	UseFrames func(interfaces []string, neighbors []link.Neighbor) error
	// OnChange is called when the result of Segment.Status has changed. It must not block.
	OnChange func()
}

// Segment finds out whether this node is isolated from the networks of the groups. A switch port can keep its carrier
// and stop forwarding. If the cluster uses another network, the holder then keeps its lease while no client reaches it.
//
// Every node broadcasts hellos on the interfaces of the groups. A node is isolated if a majority of those nodes
// exchanges hellos without it. If there is no such majority, as between two hosts, the nodes break the tie by probing
// hosts outside the cluster: a node is isolated if it reaches none of them while a peer does. That test begins as soon as
// hellos are late, so it usually has a result before they count as missing.
//
// A node sends nothing on an interface if all groups there have `probe: false`, or if a peer has the same MAC address.
type Segment struct {
	opts      SegmentOptions
	wake      chan struct{}
	startedAt time.Time

	// Only Run uses these.
	ports        map[string]*port // by interface
	frames       frameLinks
	framesFailed bool
	stalledAt    time.Time
	overloadEnd  time.Time

	mu     sync.Mutex
	status SegmentStatus
}

// SegmentStatus is the result of a Segment probe. All maps are keyed by interface.
type SegmentStatus struct {
	// MissingHellos has an entry for each interface on which this node exchanges hellos. The entry lists the peers
	// whose hellos do not arrive, sorted.
	MissingHellos map[string][]string
	// Frames, LateHellos and LossyHellos are described in [health.Report].
	Frames      map[string]bool
	LateHellos  map[string][]string
	LossyHellos map[string]map[string]bool
	// LosesFrames lists the interfaces that keep losing the hellos of all peers, sorted.
	LosesFrames []string
	// BadCables lists the interfaces on which this node keeps losing frames while its peers lose none, sorted.
	BadCables []string
	// Unsteady lists the interfaces that have been isolated, and may merely be between two bursts of loss, sorted.
	Unsteady []string
	// NeighborTests has an entry while a tie is being broken.
	NeighborTests map[string]health.NeighborTest
	// IsolatedSince has an entry while this node is isolated: the last time at which the interface is known to have
	// worked.
	IsolatedSince map[string]time.Time
}

// NewSegment returns a Segment probe that sends nothing until Run is called.
func NewSegment(opts SegmentOptions) *Segment {
	return &Segment{opts: opts, ports: map[string]*port{}, wake: loop.Subscribe(&opts.Health.DoubtsChanged), startedAt: time.Now()}
}

// Status returns the latest result. The caller must not modify it.
func (s *Segment) Status() SegmentStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Untested returns the interfaces whose isolation this process has not had the time to notice. It omits one that is the node's
// only address, because the lease tests that.
func (s *Segment) Untested(cluster health.Cluster) (interfaces []string) {
	if time.Since(s.startedAt) > 3*helloInterval+helloTimeout+confirmationTime(cluster.State.Profile) {
		return nil
	}
	for iface, isProbed := range cluster.State.Catalog().Probed {
		if isProbed && (len(s.opts.Listen) > 1 || needsFrames(cluster, s.opts.Listen, iface)) {
			interfaces = append(interfaces, iface)
		}
	}
	slices.Sort(interfaces)
	return interfaces
}

// Run exchanges hellos until ctx ends.
func (s *Segment) Run(ctx context.Context) error {
	last := time.Now()
	beat := loop.NextBeat(last.Add(helloInterval/2), helloInterval)
	for idleSince := last; s.awaitStep(ctx, last, beat); idleSince = time.Now() {
		now := time.Now()
		if min(now.Sub(beat), now.Sub(idleSince)) > lateAfter-helloInterval {
			s.noteStall(now)
		}
		if now.Sub(last) > helloTimeout {
			for _, p := range s.ports {
				clear(p.lastHello) // this process was stalled, which is not the fault of its peers
			}
		}
		last = now
		isBeat := !now.Before(beat)
		if isBeat {
			beat = loop.NextBeat(now.Add(helloInterval/2), helloInterval)
		}
		s.step(ctx, now, isBeat)
	}
	for iface := range s.ports {
		s.closePort(iface)
	}
	return nil
}

// isOverloaded reports whether this node should leave late hellos alone. They merely give the test of a port a head start. Hosts
// that share a hypervisor are all late together, and the tests and reports that follow would keep them so.
func (s *Segment) isOverloaded() bool { return time.Now().Before(s.overloadEnd) }

// noteStall records that this node has woken too late to send a hello in time. Any virtual machine does that once in a while, so
// the first time counts only until the peers' next hellos are in.
func (s *Segment) noteStall(now time.Time) {
	s.overloadEnd = now.Add(2 * helloInterval)
	if now.Sub(s.stalledAt) < stallWindow {
		s.overloadEnd = now.Add(overloadMemory)
	}
	s.stalledAt = now
}

// awaitStep waits for the next beat, or for less if this node or a peer has doubts. It returns false if ctx ends first.
func (s *Segment) awaitStep(ctx context.Context, last, beat time.Time) bool {
	if s.isOverloaded() {
		return loop.Sleep(ctx, time.Until(beat))
	}
	inDoubt := slices.ContainsFunc(slices.Collect(maps.Values(s.ports)), func(p *port) bool { return p.isInDoubt(last) })
	if !inDoubt {
		timer := time.NewTimer(time.Until(beat))
		defer timer.Stop()
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
			return true
		case <-s.wake:
		}
	}
	soon := loop.NextBeat(last.Add(doubtInterval/2), doubtInterval)
	return loop.Sleep(ctx, min(time.Until(soon), time.Until(beat)))
}

// step evaluates the hellos. At a beat, it also sends this node's own.
func (s *Segment) step(ctx context.Context, now time.Time, isBeat bool) {
	loop.Woken(s.wake)
	cluster := s.opts.Health.Cluster()
	if isBeat {
		s.updatePorts(now, cluster)
	}
	var tied []*port
	for _, p := range s.ports {
		if isBeat && !s.sendHello(p) {
			continue
		}
		s.receiveHellos(now, cluster, p, isBeat)
		if s.evaluateHellos(now, cluster, p) {
			tied = append(tied, p)
		}
	}
	if len(tied) > 0 {
		var tests sync.WaitGroup // all VLANs of a failed port are tied at once
		for _, p := range tied {
			tests.Go(func() { s.breakTie(ctx, now, cluster, p) })
		}
		tests.Wait()
	}
	s.updateFrameLinks(cluster)
	s.publish(cluster)
}

// updatePorts opens a port on each interface where this node should exchange hellos, and closes all others.
func (s *Segment) updatePorts(now time.Time, cluster health.Cluster) {
	for iface := range s.ports {
		if !wantsHellos(cluster, iface) {
			s.closePort(iface)
		}
	}
	for iface := range cluster.Own().Interfaces {
		if s.ports[iface] != nil || !wantsHellos(cluster, iface) || !canDetectSharedMAC(cluster, iface) {
			continue
		}
		socket, err := s.opts.Kernel.OpenHelloSocket(iface)
		if err != nil {
			s.opts.Log.Debug("cannot exchange hellos", "interface", iface, "error", err)
			continue
		}
		s.ports[iface] = newPort(iface, socket, now)
	}
}

// wantsHellos reports whether nothing that this node knows speaks against hellos on an interface.
func wantsHellos(cluster health.Cluster, iface string) bool {
	return cluster.Own().HasWorkingInterface(iface) && cluster.State.Catalog().Probed[iface] && cluster.SharesMAC(iface) == ""
}

// canDetectSharedMAC reports whether enough peers have reported on an interface to tell if this node shares its MAC address there.
//
// A report may never arrive if a link is cut, so this node does not always wait for every peer. Hosts share a MAC address
// because their network accepts no other, so every host that can serve the same group needs that address. One such host per
// group is therefore enough.
func canDetectSharedMAC(cluster health.Cluster, iface string) bool {
	if allReportOn(cluster, iface) {
		return true
	}
	view := cluster.State
	self := view.Nodes[cluster.Self]
	for _, group := range view.Groups {
		mayServeHere := group.UsesInterface(iface) && group.Allows(self)
		if mayServeHere && !peerCanServe(cluster, iface, group) {
			return false
		}
	}
	return view.NeedsInterface(cluster.Self, iface) // A node without groups has no peer to compare itself with.
}

// peerCanServe reports whether some peer may hold a group, and has reported that its interface iface works.
func peerCanServe(cluster health.Cluster, iface string, group *state.Group) bool {
	for name, report := range cluster.Reports() {
		if name != cluster.Self && report.HasWorkingInterface(iface) && group.Allows(cluster.State.Nodes[name]) {
			return true
		}
	}
	return false
}

// allReportOn reports whether every live host has reported the state of an interface. A witness holds nothing, and may be
// far away.
func allReportOn(cluster health.Cluster, iface string) bool {
	for name, node := range cluster.State.Nodes {
		if _, reported := cluster.Report(name).Interfaces[iface]; !reported && node.Live() && !node.IsWitness() {
			return false
		}
	}
	return true
}

// helloSenders returns the peers that were sending hellos on an interface when they last reported, even if they have failed since.
func helloSenders(cluster health.Cluster, iface string) (peers []string) {
	for name, report := range cluster.Reports() {
		if _, sends := report.MissingHellos[iface]; sends && name != cluster.Self && cluster.State.Nodes[name] != nil {
			peers = append(peers, name)
		}
	}
	return peers
}

func (s *Segment) closePort(iface string) {
	if err := s.ports[iface].socket.Close(); err != nil {
		s.opts.Log.Debug("cannot close the hello socket", "interface", iface, "error", err)
	}
	delete(s.ports, iface)
}

// sendHello reports whether the hello was sent. If not, it closes the port, so that the next step opens it again: the
// interface may have been replaced by another one of the same name.
func (s *Segment) sendHello(p *port) bool {
	err := p.socket.Send([]byte(s.opts.ClusterID + "\n" + s.opts.Node))
	if err != nil {
		s.opts.Log.Debug("cannot send a hello", "interface", p.iface, "error", err)
		s.closePort(p.iface)
	}
	return err == nil
}

// receiveHellos reads a port's hellos, and determines whose are late, missing or lossy.
func (s *Segment) receiveHellos(now time.Time, cluster health.Cluster, p *port, isBeat bool) {
	var senders []string
	for _, hello := range p.socket.Receive() {
		if id, peer, ok := strings.Cut(string(hello), "\n"); ok && id == s.opts.ClusterID {
			p.lastHello[peer], p.heardAt = now, now
			senders = append(senders, peer)
		}
	}
	s.noteNewSenders(cluster, p, senders)
	p.updatePeers(now, expectedPeers(cluster, p.iface))
	if s.isOverloaded() {
		p.late = nil
	}
	p.sinceBeat = append(p.sinceBeat, senders...)
	if isBeat {
		p.recordArrivals(cluster)
		carriesRenewals := !needsFrames(cluster, s.opts.Listen, p.iface)
		p.weighCable(cluster.LosesFramesAlone(p.iface, p.peers) || (len(p.peers) < 2 && carriesRenewals && s.opts.LosesRenewals()))
	}
}

// expectedPeers returns the peers whose hellos should arrive on an interface, sorted.
func expectedPeers(cluster health.Cluster, iface string) (peers []string) {
	for name, report := range cluster.Reports() {
		_, listens := report.MissingHellos[iface]
		if listens && name != cluster.Self && cluster.IsCurrent(name) && cluster.State.Nodes[name].Live() {
			peers = append(peers, name)
		}
	}
	if len(peers) == 0 {
		peers = unheardStandbys(cluster, iface)
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}

// segmentsOf returns who misses whose hellos on a port's network. In the second result, late hellos count as missing.
func segmentsOf(cluster health.Cluster, p *port) (certain, feared health.Segment) {
	certain = health.Segment{cluster.Self: p.missing}
	feared = health.Segment{cluster.Self: slices.Concat(p.missing, p.late)}
	for _, peer := range p.peers {
		var report health.Report
		if cluster.IsCurrent(peer) {
			report = cluster.Report(peer)
		}
		certain[peer] = report.MissingHellos[p.iface]
		feared[peer] = slices.Concat(certain[peer], report.LateHellos[p.iface])
	}
	return certain, feared
}

// evaluateHellos updates a port from the hellos that it and its peers miss. It returns true if the neighbours must be tested,
// because the hellos cannot tell whether the port works, or because a peer needs a result to compare its own with.
func (s *Segment) evaluateHellos(now time.Time, cluster health.Cluster, p *port) (tied bool) {
	self := s.opts.Node
	certain, feared := segmentsOf(cluster, p)
	if s.isOverloaded() {
		feared = certain
	}
	// The last peer may disappear while the port is isolated, or a new one may not be overdue yet. Neither repairs the port.
	stillIsolated := p.isolated && (len(p.peers) == 0 || (len(p.missing) == 0 && !p.hearsSomePeer()))
	switch {
	case stillIsolated:
	case feared.InMainPart(self):
		// A failure shows in the hellos only after the timeout, and in a peer's report one step later.
		p.markWorking(now.Add(-helloTimeout - 2*helloInterval))
		if hasPeerInDoubt(cluster, p.iface) {
			p.beginTie(now, forPeer)
			return true
		}
		p.tie = nil
		return false
	case certain.IsIsolated(self):
		p.tie = nil
		p.strike(now, confirmationTime(cluster.State.Profile))
		return false
	}
	p.beginTie(now, forSelf)
	return true
}

// noteNewSenders tells the links about the senders of hellos that the port has not heard recently.
func (s *Segment) noteNewSenders(cluster health.Cluster, p *port, senders []string) {
	maps.DeleteFunc(p.noted, func(peer, _ string) bool { return slices.Contains(p.missing, peer) })
	fresh := map[string]string{}
	var macs []net.HardwareAddr
	for _, peer := range senders {
		text := cluster.Report(peer).InterfaceMACs[p.iface]
		if text == p.noted[peer] {
			continue
		}
		if mac, err := net.ParseMAC(text); err == nil {
			fresh[peer] = text
			macs = append(macs, mac)
		}
	}
	if len(macs) == 0 {
		return
	}
	if err := s.opts.Links.NotePeers(p.iface, macs); err != nil {
		s.opts.Log.Debug("cannot find the uplink", "interface", p.iface, "error", err)
		return
	}
	maps.Copy(p.noted, fresh)
}

// publish makes the state of the ports available to Status.
func (s *Segment) publish(cluster health.Cluster) {
	status := SegmentStatus{
		Frames:        s.frames.interfaces,
		MissingHellos: map[string][]string{},
		LateHellos:    map[string][]string{},
		LossyHellos:   map[string]map[string]bool{},
		NeighborTests: map[string]health.NeighborTest{},
		IsolatedSince: map[string]time.Time{},
	}
	for iface, p := range s.ports {
		status.MissingHellos[iface] = p.missing
		if len(p.late) > 0 {
			status.LateHellos[iface] = p.late
		}
		if lossy := p.lossy(helloSenders(cluster, iface)); len(lossy) > 0 {
			status.LossyHellos[iface] = lossy
		}
		if p.arrivals.losesFrames() {
			status.LosesFrames = append(status.LosesFrames, iface)
		}
		if p.cable.isBad {
			status.BadCables = append(status.BadCables, iface)
		}
		if p.tie != nil && (p.tie.purpose == forSelf || p.tie.test.Reached) { // Two helpers would never let each other stop.
			status.NeighborTests[iface] = p.tie.test
		}
		if p.isolated {
			status.IsolatedSince[iface] = p.workedAt
		} else if p.isUnsteady {
			status.Unsteady = append(status.Unsteady, iface)
		}
	}
	slices.Sort(status.Unsteady)
	slices.Sort(status.LosesFrames)
	slices.Sort(status.BadCables)
	s.mu.Lock()
	changed := !reflect.DeepEqual(status, s.status)
	s.status = status
	s.mu.Unlock()
	if changed {
		s.opts.OnChange()
	}
}
