package fence

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// Name is the name of both tables. It does not depend on the node's name, so that a daemon finds its predecessor's
// tables. There is only one vipd in a network namespace.
const Name = "vipd"

// Indices of the tables that newTables returns.
const (
	arpTable = iota
	inetTable
)

// The IP protocols of renewal packets. RFC 3692 reserves both for local experiments.
const (
	fenceProtocol   = 253
	routingProtocol = 254
)

// maxHeld is three times the addresses of the largest specification. A set with a limit is a plain hash table, which is faster to
// search, and which the kernel need not resize while addresses move.
const maxHeld = 12000

// addressSets describes the set of each kind of address. In the inet table, the names end in 4 or 6.
var addressSets = [numKinds]struct {
	name, comment string
	limit         uint32 // 0 for none
}{
	guarded: {name: "guarded", comment: "all virtual IPs of the cluster"},
	held:    {name: "held", comment: "virtual IPs that this host may serve while its lease is valid", limit: maxHeld},
	shared:  {name: "shared", comment: "virtual IPs for which only ARP and neighbour discovery are guarded"},
}

// A table describes the structure of one of the two tables. It has no state.
type table struct {
	nft       *nftables.Table
	timers    *timerSet
	addresses []addressSet
	filters   []filter
	// unattended makes the filters pass the addresses that the host has, instead of those that it has a lease for.
	unattended bool
}

func newTables(name string) []*table {
	const timersComment = "vipd renews both timers; when one expires, packets of guarded addresses are dropped"

	arp := &table{nft: &nftables.Table{Name: name, Family: nftables.TableFamilyARP}}
	arp.timers = newARPTimerSet(arp.nft, timersComment)
	arp.defineSets("", nftables.TypeIPAddr, guarded, held) // ARP is guarded for shared addresses too
	arp.filters = []filter{arpSender}

	inet := &table{nft: &nftables.Table{Name: name, Family: nftables.TableFamilyINet}}
	inet.timers = newInetTimerSet(inet.nft, fenceProtocol, timersComment)
	inet.defineSets("4", nftables.TypeIPAddr, guarded, held, shared)
	inet.defineSets("6", nftables.TypeIP6Addr, guarded, held, shared)
	inet.filters = slices.Concat(destinations, sources)

	return []*table{arpTable: arp, inetTable: inet}
}

func (t *table) defineSets(suffix string, keyType nftables.SetDatatype, kinds ...addressKind) {
	for _, kind := range kinds {
		set := &nftables.Set{
			Table: t.nft, Name: addressSets[kind].name + suffix, KeyType: keyType, Comment: addressSets[kind].comment,
			Size: addressSets[kind].limit,
			// Without an ID, the library takes one from a global variable that it does not lock.
			ID: t.timers.session.ID + 1 + uint32(len(t.addresses)),
		}
		t.addresses = append(t.addresses, addressSet{Set: set, kind: kind, ipv6: keyType == nftables.TypeIP6Addr})
	}
}

// create queues the table with these addresses, in place of an existing one.
func (t *table) create(c *nftables.Conn, content addresses, p patterns) error {
	queueRemoval(c, t.nft)
	c.AddTable(t.nft)
	if !t.unattended {
		if err := t.timers.create(c); err != nil {
			return err
		}
	}
	for _, s := range t.addresses {
		if err := s.create(c, sorted(content[s.kind])); err != nil {
			return err
		}
	}
	for _, f := range t.filters {
		addCounter(c, t.nft, f.name)
	}
	t.createChains(c, p)
	return nil
}

// createChains queues all chains except the one that executes renewal packets.
func (t *table) createChains(c *nftables.Conn, p patterns) {
	for _, ch := range t.chains() {
		ch.create(c, t.nft)
	}
	for _, h := range t.hooks(p) {
		h.create(c, t.nft)
	}
}

// replaceHookRules queues the rules that depend on the patterns.
func replaceHookRules(tx *transaction, tables []*table, p patterns) {
	for _, t := range tables {
		for _, h := range t.hooks(p) {
			h.replaceRules(tx, t.nft)
		}
	}
}

// find returns the kernel's table of this name and its sets. It returns nil if there is no such table.
func (t *table) find(c *nftables.Conn) (*nftables.Table, []*nftables.Set, error) {
	found, err := c.ListTableOfFamily(t.nft.Name, t.nft.Family)
	if errors.Is(err, unix.ENOENT) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read table %s: %w", t.nft.Name, err)
	}
	sets, err := c.GetSets(t.nft)
	if err != nil {
		return nil, nil, fmt.Errorf("list the sets of table %s: %w", t.nft.Name, err)
	}
	return found, sets, nil
}

// createTables replaces the tables in one transaction, so that no packet passes in between. A second transaction makes
// their timers renewable. It returns ErrGone if another program removes the tables between the two.
func createTables(w *writer, tables []*table, content addresses, p patterns) error {
	err := withConn(func(c *nftables.Conn) error {
		for _, t := range tables {
			if err := t.create(c, content, p); err != nil {
				return err
			}
		}
		return c.Flush()
	})
	if err != nil {
		return err
	}
	err = w.commit(func(tx *transaction) {
		for _, t := range tables {
			t.timers.addCommands(tx)
		}
	})
	if errors.Is(err, unix.ENOENT) {
		return errors.Join(ErrGone, err)
	}
	return err
}

// leaveUnattended replaces the tables with an unattended inet table, in one transaction. ARP rules cannot ask
// whether the host has an address, so all ARP passes, including that of a proxy.
func leaveUnattended(content addresses) error {
	tables := newTables(Name)
	tables[inetTable].unattended = true
	return withConn(func(c *nftables.Conn) error {
		queueRemoval(c, tables[arpTable].nft)
		if err := tables[inetTable].create(c, content, patternsOf(content)); err != nil {
			return err
		}
		return c.Flush()
	})
}

// removeTables removes the tables that exist.
func removeTables(tables []*table) error {
	return withConn(func(c *nftables.Conn) error {
		for _, t := range tables {
			queueRemoval(c, t.nft)
		}
		return c.Flush()
	})
}

// queueRemoval queues the removal of a table. It adds the table first, because deleting a missing one fails.
func queueRemoval(c *nftables.Conn, table *nftables.Table) {
	c.AddTable(table)
	c.DelTable(table)
}

// An addressSet is the nftables set of the addresses of one kind and family.
type addressSet struct {
	*nftables.Set
	kind addressKind
	ipv6 bool
}

// create queues the set with those of the addresses that are of its family.
func (s addressSet) create(c *nftables.Conn, addrs []netip.Addr) error {
	if err := c.AddSet(s.Set, nil); err != nil {
		return fmt.Errorf("add set %s: %w", s.Name, err)
	}
	for chunk := range slices.Chunk(s.ofFamily(addrs), maxBatch) {
		var elements []nftables.SetElement
		for _, a := range chunk {
			elements = append(elements, nftables.SetElement{Key: a.AsSlice()})
		}
		if err := c.SetAddElements(s.Set, elements); err != nil {
			return fmt.Errorf("fill set %s: %w", s.Name, err)
		}
	}
	return nil
}

// ofFamily returns those of the addresses that are of the set's family.
func (s addressSet) ofFamily(addrs []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return a.Is6() != s.ipv6 })
}

// read returns the addresses in the kernel's set, sorted.
func (s addressSet) read(c *nftables.Conn) ([]netip.Addr, error) {
	elements, err := c.GetSetElements(s.Set)
	if err != nil {
		return nil, fmt.Errorf("read set %s: %w", s.Name, err)
	}
	var addrs []netip.Addr
	for _, e := range elements {
		if a, ok := netip.AddrFromSlice(e.Key); ok {
			addrs = append(addrs, a)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return addrs, nil
}
