package mesh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// GossipOptions configure a Gossip.
type GossipOptions struct {
	Node   string
	Listen []netip.Addr // the addresses to bind; the cluster knows the node by the first
	Port   int
	// PortDistance is the cluster port minus Port.
	PortDistance int
	// ReachedAt is the address to advertise if it differs from the first bound one.
	ReachedAt netip.AddrPort
	Saved     link.Saved // see [Links.Saved]
	Key       []byte     // AES key of 32 bytes, shared by the cluster
	OtherKeys [][]byte   // other accepted keys; see SetKeys
	Cluster   string     // the cluster's id; datagrams from other clusters are ignored
	Meta      MemberMeta
	Logger    *slog.Logger
	Clock     platform.Clock
	Network   platform.Network
}

// MemberMeta is the information that each member publishes through gossip.
type MemberMeta struct {
	Address   string `json:"a"` // host:port of Raft and node-to-node calls
	DataDirID string `json:"i"`
	Version   string `json:"v"`
	// Known is set if the node had a Raft log at startup, so it is not a new host that reuses a member's name.
	Known bool `json:"k,omitempty"`
}

// Peer is a node as known to gossip.
type Peer struct {
	Name  string
	Addr  string // host:port of gossip
	State MemberState
	Meta  MemberMeta
}

// MemberState is gossip's opinion of a member. It is only a hint: decisions depend on the lease.
type MemberState string

// Gossip cannot tell whether a member that is gone has left or failed.
const (
	Alive MemberState = "alive"
	Gone  MemberState = "gone"
)

// Gossip runs memberlist, and sends and receives datagrams on the same port.
type Gossip struct {
	// Hints delivers host:port addresses at which a member may be listening. See [Gossip.BroadcastAddress] and
	// [Gossip.Hint].
	Hints chan string
	// Changed is notified when a member appears, fails, leaves or changes.
	Changed *loop.Topic
	// Links carries everything that this node sends to the others.
	Links *Links

	list      *memberlist.Memberlist // nil before Start
	keyring   *memberlist.Keyring
	delegate  *delegate
	transport *transport
}

// NewGossip binds the ports, which Close releases. It starts no goroutines, but Send already works.
func NewGossip(o GossipOptions) (*Gossip, error) {
	keyring, err := memberlist.NewKeyring(o.OtherKeys, o.Key)
	if err != nil {
		return nil, fmt.Errorf("create the gossip keyring: %w", err)
	}
	transport, err := newTransport(o, keyring)
	if err != nil {
		return nil, err
	}
	d := &delegate{options: o, members: map[string]Peer{}}
	return &Gossip{
		Hints: make(chan string, maxHints), Changed: &d.changed, Links: transport.links,
		keyring: keyring, delegate: d, transport: transport,
	}, nil
}

// Start starts gossip and the reception of datagrams. receive gets the datagrams in order, in batches of all that are
// queued. It must not block.
func (g *Gossip) Start(receive func(datagrams [][]byte)) error {
	g.transport.start(receive, g.receiveBroadcasts)
	c := config(g.delegate.options, g.delegate)
	c.Transport = g.transport
	c.Keyring = g.keyring
	var err error
	g.list, err = memberlist.Create(c)
	if err != nil {
		return fmt.Errorf("start gossip: %w", err)
	}
	return nil
}

// labelOf returns the label that memberlist puts on a cluster's packets and streams.
func labelOf(cluster string) string { return "vipd " + cluster }

func config(o GossipOptions, d *delegate) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = o.Node
	c.BindAddr = o.Listen[0].String()
	c.BindPort = o.Port
	c.Label = labelOf(o.Cluster)
	c.EnableCompression = false // for such small datagrams it costs more time than it saves
	c.PushPullInterval = 30 * time.Second
	c.ProbeInterval = 4 * time.Second // missed lease renewals detect failures much sooner
	c.SuspicionMult = 1
	c.TCPTimeout = 2 * time.Second
	c.SuspicionMaxTimeoutMult = 2       // the lease decides, so a long period of suspicion is useless
	c.DeadNodeReclaimTime = time.Second // a member may return with another address
	c.GossipToTheDeadTime = 10 * time.Second
	c.GossipInterval = time.Second // only membership is gossiped, and it is not urgent
	c.LogOutput = nil
	c.Logger = slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug)
	c.Delegate = d
	c.Events = d
	return c
}

// enoughContacts is the number of successful contacts after which Join stops. Gossip informs the rest.
const enoughContacts = 3

// Join contacts members at the given host:port addresses in random order, and fails if none responds. A dead address
// takes seconds, so Join stops after one if another has responded or ctx has ended.
func (g *Gossip) Join(ctx context.Context, addresses []string) error {
	var errs []error
	reached := 0
	for _, i := range rand.Perm(len(addresses)) {
		n, err := g.list.Join(addresses[i : i+1])
		errs = append(errs, err)
		reached += n
		giveUp := n == 0 && (reached > 0 || ctx.Err() != nil)
		if reached >= enoughContacts || giveUp {
			break
		}
	}
	if err := errors.Join(errs...); err != nil && reached == 0 {
		return fmt.Errorf("join gossip of %v: %w", addresses, err)
	}
	return nil
}

// Send sends a datagram to host:port, which need not be a known member. It takes all links, but may get lost.
func (g *Gossip) Send(address string, data []byte) error {
	return sendTo(address, g.transport.sealer.seal(data), g.Links.sendOnAll)
}

// UseFrames makes the node receive frames on some interfaces, and gives it frame links to some members there. Call it from one
// goroutine, after Start.
func (g *Gossip) UseFrames(interfaces []string, neighbors []link.Neighbor) error {
	t := g.transport
	defer g.Links.setNeighbors(neighbors)
	return t.sockets.setInterfaces(interfaces, func(iface string, socket *frameSocket) {
		t.readers.Go(func() { t.readFrames(iface, socket) })
	})
}

// SetKeys replaces the cluster's key and the other accepted keys. Datagrams that use a removed key are lost. So all
// members must accept a key before one uses it, and use it before one removes the previous key.
func (g *Gossip) SetKeys(key []byte, also ...[]byte) error {
	all := append([][]byte{key}, also...)
	for _, k := range all {
		if err := g.keyring.AddKey(k); err != nil {
			return fmt.Errorf("add a gossip key: %w", err)
		}
	}
	if err := errors.Join(g.keyring.UseKey(key), g.transport.sealer.set(all), g.transport.sockets.setKeys(all)); err != nil {
		return fmt.Errorf("use a gossip key: %w", err)
	}
	for _, k := range g.keyring.GetKeys() {
		if !slices.ContainsFunc(all, func(good []byte) bool { return bytes.Equal(good, k) }) {
			if err := g.keyring.RemoveKey(k); err != nil {
				return fmt.Errorf("remove a gossip key: %w", err)
			}
		}
	}
	return nil
}

// Members returns all known members, this node included.
func (g *Gossip) Members() []Peer { return g.delegate.all() }

// Find returns what gossip last knew of a member, and whether that member is alive. The Peer is zero if the name is unknown.
func (g *Gossip) Find(name string) (Peer, bool) { return g.delegate.find(name) }

// AddressOf returns the Raft address that a live node advertises, or "". member is the node's entry in the replicated
// state, or nil.
func (g *Gossip) AddressOf(node string, member *state.Node) string {
	found, alive := g.Find(node)
	if !alive {
		return ""
	}
	return addressNow(found, member)
}

// addressNow returns the address that a live node advertises. It returns "" for a node that has a member's name but
// another data directory, and thus lacks the member's votes. If the state does not have the member yet, as after a
// restart, the node's own claim to be admitted counts.
func addressNow(found Peer, member *state.Node) string {
	isMember := found.Meta.Known
	if member != nil {
		isMember = found.Meta.DataDirID == member.DataDirID
	}
	if !isMember {
		return ""
	}
	return found.Meta.Address
}

// toldOfLeave is how many members are told directly that this node leaves.
const toldOfLeave = 3

// Leave announces that this node is leaving on purpose, and returns when one member knows, or none has responded. memberlist would
// wait for several rounds of gossip, but it also attaches the news to any ping.
func (g *Gossip) Leave() {
	_ = g.list.Leave(1) // This times out.
	members := slices.DeleteFunc(g.Members(), func(p Peer) bool { return p.State != Alive || p.Name == g.delegate.options.Node })
	members = members[:min(len(members), toldOfLeave)]
	responded := make(chan bool, len(members))
	for _, member := range members {
		go func() {
			at, _ := netip.ParseAddrPort(member.Addr) // Ping fails for an invalid address.
			_, err := g.list.Ping(member.Name, net.UDPAddrFromAddrPort(at))
			responded <- err == nil
		}()
	}
	for range members {
		if <-responded {
			return
		}
	}
}

// Close stops gossip. Unless Leave was called before, the others consider this node failed.
func (g *Gossip) Close() error {
	if g.list == nil {
		return g.transport.Shutdown()
	}
	return g.list.Shutdown()
}
