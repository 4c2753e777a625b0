package mesh

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"vipd/cluster/platform"
	"vipd/e2e/need"
	"vipd/e2e/poll"
)

// timeout is generous enough for a loaded machine to do what usually takes milliseconds.
const timeout = 30 * time.Second

func TestMain(m *testing.M) {
	// memberlist does not cancel a probe when it shuts down. An unanswered probe times out within seconds.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

var key = bytes.Repeat([]byte{7}, 32)

// node is a member on loopback.
type node struct {
	*Gossip
	t             testing.TB
	name          string
	address       string
	received      chan []byte
	lastDelivered []byte // the last payload of deliver, of which duplicates may still arrive
}

// start starts a node on a free port of 127.0.0.last, and stops it at the end of the test.
func start(t testing.TB, name string, last byte, change func(*GossipOptions)) *node {
	t.Helper()
	n := &node{t: t, name: name, received: make(chan []byte, 1000)}
	o := GossipOptions{
		Node: name, Listen: []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, last})}, Clock: platform.HostClock(),
		Key: key, Cluster: "test", Meta: MemberMeta{Address: name + ":1", DataDirID: "i-" + name, Version: "v"},
		Logger: slog.New(slog.DiscardHandler), Network: platform.HostNetwork(slog.New(slog.DiscardHandler)),
	}
	o.Port = freePort(t, o.Listen[0])
	if change != nil {
		change(&o)
	}
	g, err := NewGossip(o)
	check(t, err)
	check(t, g.Start(func(datagrams [][]byte) {
		for _, data := range datagrams {
			n.received <- slices.Clone(data)
		}
	}))
	n.Gossip = g
	n.address = net.JoinHostPort(o.Listen[0].String(), strconv.Itoa(o.Port))
	t.Cleanup(func() {
		if err := g.Close(); err != nil {
			t.Errorf("close %s: %v", name, err)
		}
	})
	return n
}

// freePort returns a port that is free for TCP and UDP.
func freePort(t testing.TB, at netip.Addr) int {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(at.String(), "0"))
	check(t, err)
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitState waits until this node considers another one to be in a state.
func (n *node) awaitState(other string, want MemberState) {
	n.t.Helper()
	poll.Until(n.t, fmt.Sprintf("%s considers %s %s", n.name, other, want), func() bool {
		return n.stateOf(other) == want
	})
}

func (n *node) stateOf(other string) MemberState {
	for _, m := range n.Members() {
		if m.Name == other {
			return m.State
		}
	}
	return ""
}

// deliver sends a datagram repeatedly until the other node has received it, because UDP may drop it.
func (n *node) deliver(to *node, data []byte) {
	n.t.Helper()
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for late := time.After(timeout); ; {
		check(n.t, n.Send(to.address, data))
		select {
		case got := <-to.received:
			if bytes.Equal(got, data) {
				n.lastDelivered = data
				return
			}
			if !bytes.Equal(got, n.lastDelivered) {
				n.t.Fatalf("%s received a different datagram of %d bytes, want the %d sent", to.name, len(got), len(data))
			}
		case <-again.C:
		case <-late:
			n.t.Fatalf("%s received nothing from %s", to.name, n.name)
		}
	}
}

func TestThreeNodesJoin(t *testing.T) {
	a := start(t, "a", 1, nil)
	b := start(t, "b", 2, nil)
	c := start(t, "c", 3, nil)
	check(t, b.Join(t.Context(), []string{a.address}))
	check(t, c.Join(t.Context(), []string{a.address}))
	for _, n := range []*node{a, b, c} {
		for _, other := range []string{"a", "b", "c"} {
			n.awaitState(other, Alive)
		}
	}
	members := b.Members()
	i := slices.IndexFunc(members, func(m Peer) bool { return m.Name == "a" })
	want := Peer{
		Name: "a", Addr: a.address, State: Alive, Meta: MemberMeta{Address: "a:1", DataDirID: "i-a", Version: "v"},
	}
	if d := cmp.Diff(want, members[i]); d != "" {
		t.Fatalf("what b knows of a (-want +got):\n%s", d)
	}
}

func TestJoinUnreachableAddress(t *testing.T) {
	a := start(t, "a", 1, nil)
	unused := net.JoinHostPort("127.0.0.9", strconv.Itoa(freePort(t, netip.MustParseAddr("127.0.0.9"))))
	if err := a.Join(t.Context(), []string{unused}); err == nil {
		t.Fatal("Join succeeded although no member listens there")
	}
}

// Datagrams reach a member even if gossip does not know it, because the lease must not depend on gossip.
func TestDatagramsOfAnySize(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{1, 100, 1399, 1400, 1401, 1500, 9000, 60_000} {
		data := make([]byte, size)
		random.Read(data)
		a.deliver(b, data)
	}
}

func TestSendErrors(t *testing.T) {
	a := start(t, "a", 1, nil)
	if err := a.Send("127.0.0.2:7", make([]byte, 70_000)); err == nil {
		t.Error("sent 70 kB in one datagram")
	}
	if err := a.Send("nonsense", []byte("x")); err == nil {
		t.Error("sent to an invalid address")
	}
}

func TestDatagramIsNotOverwritten(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	check(t, a.Send(b.address, []byte("first")))
	var first []byte
	select {
	case first = <-b.received:
	case <-time.After(timeout):
		t.Fatal("received nothing")
	}
	for range 50 {
		a.deliver(b, []byte("other"))
	}
	if string(first) != "first" {
		t.Fatalf("the first datagram became %q", first)
	}
}

func TestRejoinAtAnotherAddress(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	check(t, b.Join(t.Context(), []string{a.address}))
	a.awaitState("b", Alive)
	b.Leave()
	a.awaitState("b", Gone)

	again := start(t, "b", 3, nil)
	check(t, again.Join(t.Context(), []string{a.address}))
	a.awaitState("b", Alive)
	again.deliver(a, []byte("back"))
}

func TestOutsidersAreIgnored(t *testing.T) {
	for name, change := range map[string]func(*GossipOptions){
		"another key":     func(o *GossipOptions) { o.Key = bytes.Repeat([]byte{8}, 32) },
		"another cluster": func(o *GossipOptions) { o.Cluster = "other" },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
			outsider := start(t, "s", 3, change)
			if err := outsider.Join(t.Context(), []string{a.address}); err == nil {
				t.Error("an outsider joined")
			}
			check(t, outsider.Send(a.address, []byte("from an outsider")))
			b.deliver(a, []byte("from b")) // fails if a receives any other datagram first
			if seen := a.stateOf("s"); seen != "" {
				t.Errorf("a considers the outsider %q, want it unknown", seen)
			}
		})
	}
}

func TestRandomInputIsHarmless(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	check(t, b.Join(t.Context(), []string{a.address}))
	packets, err := net.Dial("udp", a.address)
	check(t, err)
	defer packets.Close()
	random := rand.NewChaCha8([32]byte{})
	for i := range 200 {
		junk := make([]byte, i*7)
		random.Read(junk)
		_, err := packets.Write(junk)
		check(t, err)
	}
	for i := range 20 {
		stream, err := net.Dial("tcp", a.address)
		check(t, err)
		junk := make([]byte, i*100)
		random.Read(junk)
		_, _ = stream.Write(junk)              // The server may have closed the connection already.
		_ = stream.(*net.TCPConn).CloseWrite() // This fails if the server has reset the connection.
		check(t, stream.SetReadDeadline(time.Now().Add(timeout)))
		if _, err := io.Copy(io.Discard, stream); err != nil && isTimeout(err) {
			t.Fatal("the server did not close a stream of random bytes")
		}
		check(t, stream.Close())
	}
	b.deliver(a, []byte("still here"))
	a.awaitState("b", Alive)
}

func isTimeout(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}

// transportAt returns a transport without keys on the host's network.
func transportAt(at netip.AddrPort) (*transport, error) {
	log := slog.New(slog.DiscardHandler)
	o := GossipOptions{
		Listen: []netip.Addr{at.Addr()}, Port: int(at.Port()), Logger: log, Clock: platform.HostClock(), Network: platform.HostNetwork(log),
	}
	return newTransport(o, nil)
}

func TestPortInUse(t *testing.T) {
	a := start(t, "a", 1, nil)
	if _, err := transportAt(netip.MustParseAddrPort(a.address)); err == nil {
		t.Fatal("a second transport bound the same port")
	}
}

func TestShutdownTwice(t *testing.T) {
	tr, err := transportAt(netip.MustParseAddrPort("127.0.0.1:0"))
	check(t, err)
	conn, err := net.Dial("tcp", tr.streams.Addr().String()) // never accepted
	check(t, err)
	defer conn.Close()
	check(t, tr.Shutdown())
	check(t, tr.Shutdown())
	if _, err := tr.WriteTo([]byte("x"), "127.0.0.1:9"); err == nil {
		t.Fatal("sent after the shutdown")
	}
}

// memberlist modifies its nodes when a member restarts, which must not race with Members and Find.
func TestConcurrentReadsDuringRestarts(t *testing.T) {
	need.Time(t)
	a := start(t, "a", 1, nil)
	done := make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				a.Members()
				a.Find("b")
			}
		}
	})
	t.Cleanup(func() {
		close(done)
		reader.Wait()
	})
	for i := range 3 {
		version := strconv.Itoa(i)
		b := start(t, "b", 2, func(o *GossipOptions) { o.Meta.Version = version })
		check(t, b.Join(t.Context(), []string{a.address}))
		poll.Until(t, "a sees b's new process", func() bool {
			m, ok := a.Find("b")
			return ok && m.Meta.Version == version && m.Addr == b.address
		})
		b.Leave()
		a.awaitState("b", Gone)
		check(t, b.Close())
	}
}
