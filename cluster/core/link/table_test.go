package link

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/uptime"
)

var (
	ownLAN, ownCable   = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("192.168.99.1")
	peerLAN, peerCable = netip.MustParseAddrPort("10.0.0.2:7956"), netip.MustParseAddrPort("192.168.99.2:7956")
	peerCluster        = netip.MustParseAddrPort("10.0.0.2:7957")
)

// bench is a table with one member, b, and stands in for the network and for that member.
type bench struct {
	*Table
	t         *testing.T
	now       uptime.Instant
	addresses []netip.AddrPort // of b
	cut       []string         // the ends whose links do not work; see endOf
	inUse     ID
	closed    []ID
	probes    int
}

func newBench(t *testing.T, saved Saved, listen ...netip.Addr) *bench {
	b := &bench{t: t, now: uptime.Instant(time.Hour), addresses: []netip.AddrPort{peerLAN}}
	b.Table = NewTable(b.now, listen, saved)
	b.SetMembers(b.now, []Member{{Name: "b", Gossip: peerLAN, Cluster: peerCluster}})
	return b
}

// withCable returns a bench whose two nodes have a network and a cable.
func withCable(t *testing.T) *bench {
	b := newBench(t, nil, ownLAN, ownCable)
	b.addresses = append(b.addresses, peerCable)
	b.run(2 * Interval)
	return b
}

func endOf(p Path) string {
	if p.IsFrames() {
		return p.Interface
	}
	return p.Remote.Addr().String()
}

func (b *bench) run(d time.Duration) {
	for range d / QuickInterval {
		b.now = b.now.Add(QuickInterval)
		routes := map[netip.Addr]Route{}
		for _, local := range b.listen {
			for _, remote := range b.Unrouted() {
				if netip.PrefixFrom(local, 24).Contains(remote) {
					routes[remote] = Route{Local: local, IsDirect: true}
				}
			}
		}
		b.SetRoutes(routes)
		round := b.Probe(b.now, func(id ID) bool { return id == b.inUse })
		b.closed = append(b.closed, round.Close...)
		for _, target := range round.Send {
			b.probes++
			if !slices.Contains(b.cut, endOf(target.Path)) {
				b.Receive(b.now, Probe{Sender: Addresses{b.addresses, 1}, IsReply: true, Link: target.Link, SentAt: b.now})
			}
		}
	}
}

func (b *bench) expectPaths(want string) {
	b.t.Helper()
	var ends []string
	for _, path := range b.Paths(b.now, peerLAN) {
		ends = append(ends, endOf(path))
	}
	if got := strings.Join(ends, " "); got != want {
		b.t.Errorf("a datagram goes to %q, want %q", got, want)
	}
}

func (b *bench) expectStatus(want ...string) {
	b.t.Helper()
	var got []string
	for _, s := range b.Status(b.now) {
		got = append(got, fmt.Sprintf("%s>%s up=%t dead=%t", s.Local, s.Remote, s.Up, s.IsDead))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		b.t.Errorf("the links (-want +got):\n%s", diff)
	}
}

func TestOneLinkNeedsNoProbes(t *testing.T) {
	b := newBench(t, nil, ownLAN)
	b.run(time.Minute)
	b.expectPaths("10.0.0.2")
	b.expectStatus()
	if b.probes != 0 || len(b.Saved()) != 0 {
		t.Errorf("%d probes were sent, and %v is saved", b.probes, b.Saved())
	}
}

func TestDeadLinkIsReportedAndStillTried(t *testing.T) {
	b := withCable(t)
	b.expectStatus("10.0.0.1>10.0.0.2 up=true dead=false", "192.168.99.1>192.168.99.2 up=true dead=false")
	b.cut = []string{"10.0.0.2"}
	b.run(3 * Interval)
	b.expectStatus("10.0.0.1>10.0.0.2 up=true dead=false", "192.168.99.1>192.168.99.2 up=true dead=false")
	b.run(3 * Interval)
	b.expectStatus("10.0.0.1>10.0.0.2 up=false dead=true", "192.168.99.1>192.168.99.2 up=true dead=false")
	b.expectPaths("10.0.0.2 192.168.99.2")

	b.cut = append(b.cut, "192.168.99.2") // The peer may be down, so no link is to blame.
	b.run(6 * Interval)
	b.expectStatus("10.0.0.1>10.0.0.2 up=false dead=false", "192.168.99.1>192.168.99.2 up=false dead=false")
}

// Raft gives a leader up after a second without a heartbeat.
func TestConnectionLeavesAFailedLinkInTime(t *testing.T) {
	b := withCable(t)
	b.inUse = b.Choices(peerCluster)[0].Link
	b.run(Interval)
	b.cut = []string{"10.0.0.2"}
	b.run(QuickInterval)
	b.cut = nil
	b.run(Interval)
	if len(b.closed) > 0 {
		t.Fatal("one lost probe closes the connection")
	}

	b.cut = []string{"10.0.0.2"}
	b.run(3 * QuickInterval)
	best := b.Choices(peerCluster)[0]
	if !slices.Equal(b.closed, []ID{b.inUse}) || best.Local != ownCable || best.Remote.String() != "192.168.99.2:7957" {
		t.Errorf("the connections on %v are closed, want %v, and the next one takes %+v", b.closed, b.inUse, best)
	}
}

// A witness learns of the cable between the hosts, but is not connected to it.
func TestLinkThatNeverWorkedIsNeitherUsedNorMissed(t *testing.T) {
	b := newBench(t, nil, ownLAN)
	b.addresses = append(b.addresses, peerCable)
	b.cut = []string{"192.168.99.2"}
	b.Receive(b.now, Probe{Sender: Addresses{b.addresses, 1}})
	b.run(time.Minute)
	b.expectPaths("10.0.0.2")
	b.expectStatus("10.0.0.1>10.0.0.2 up=true dead=false")

	b.cut = nil // A router now leads there.
	b.run(Interval)
	b.expectPaths("10.0.0.2 192.168.99.2")
}

func TestSavedLinksWorkFromTheStart(t *testing.T) {
	b := newBench(t, withCable(t).Saved(), ownLAN, ownCable)
	b.expectPaths("10.0.0.2 192.168.99.2")
}

func TestRemovedAddressIsForgotten(t *testing.T) {
	for name, left := range map[string]netip.AddrPort{"the second": peerLAN, "the first": peerCable} {
		t.Run(name, func(t *testing.T) {
			b := withCable(t)
			b.addresses = []netip.AddrPort{left}
			b.run(Interval)
			b.expectPaths("10.0.0.2") // Without the first address, the member is known by another one.
		})
	}
}

func TestFrameLinkStopsCarryingWhileItIsDead(t *testing.T) {
	b := newBench(t, nil, ownLAN)
	b.SetNeighbors(b.now, []Neighbor{{Name: "b", Interface: "eth1"}, {Name: "stranger", Interface: "eth2"}})
	b.expectPaths("10.0.0.2 eth1")
	b.run(Interval)
	b.cut = []string{"eth1"}
	b.run(6 * Interval)
	b.expectPaths("10.0.0.2")
	b.expectStatus("10.0.0.1>10.0.0.2 up=true dead=false", ">00:00:00:00:00:00 up=false dead=true")
	b.cut = nil
	b.run(Interval)
	b.expectPaths("10.0.0.2 eth1")
}

func TestStrangersAreBoundedAndForgotten(t *testing.T) {
	b := newBench(t, nil, ownLAN)
	for port := range uint16(2 * maxPeers) {
		b.Receive(b.now, Probe{Sender: Addresses{Gossip: []netip.AddrPort{netip.AddrPortFrom(ownCable, port)}}})
	}
	most := len(b.peers)
	b.SetMembers(b.now.Add(2*forgetAfter), []Member{{Name: "b", Gossip: peerLAN}})
	if most != maxPeers || len(b.peers) != 1 {
		t.Errorf("the table had %d peers, and has %d", most, len(b.peers))
	}
}
