package fence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// A writer commits transactions that it encodes itself, because the nftables library cannot set an element's
// expiration.
//
// It connects on first use and after each error, and keeps the connection because closing one takes milliseconds.
// A writer is not safe for concurrent use.
type writer struct {
	port uint32 // the netlink port to bind to if it is free; 0 for any
	conn *netlink.Conn
}

// commit sends what build queues, which takes effect completely or not at all. It waits for as long as another program
// holds the nftables lock.
func (w *writer) commit(build func(*transaction)) error {
	var tx transaction
	build(&tx)
	if tx.err != nil || len(tx.messages) == 0 {
		return tx.err
	}
	if err := w.send(tx.batch()); err != nil {
		w.close() // unread replies may be left
		return fmt.Errorf("change nftables: %w", err)
	}
	return nil
}

func (w *writer) send(batch []netlink.Message) error {
	if w.conn == nil {
		conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{PID: w.port})
		if errors.Is(err, unix.EADDRINUSE) { // Watch will report this writer's changes, which is merely wasteful
			conn, err = netlink.Dial(unix.NETLINK_NETFILTER, nil)
		}
		if err != nil {
			return err
		}
		w.conn = conn
	}
	if _, err := w.conn.SendMessages(batch); err != nil {
		return err
	}
	// The first reply is either an error or the acknowledgement of the last message.
	_, err := w.conn.Receive()
	return err
}

func (w *writer) close() {
	if w.conn != nil {
		_ = w.conn.Close() // it has failed or is no longer needed
		w.conn = nil
	}
}

// An element is an element of a set. The zero timeout means that it never expires.
type element struct {
	key        []byte
	timeout    time.Duration
	expiration time.Duration // the time left, at most timeout
}

// A transaction collects changes that take effect together.
type transaction struct {
	messages []netlink.Message
	err      error // the first encoding error
}

// add queues new elements. Elements that already exist are not an error.
func (t *transaction) add(set *nftables.Set, elements ...element) {
	t.changeSet(unix.NFT_MSG_NEWSETELEM, netlink.Create, set, elements)
}

// remove queues the removal of at least one element. The kernel rejects the transaction with ENOENT if an element does
// not exist or has expired.
func (t *transaction) remove(set *nftables.Set, elements ...element) {
	t.changeSet(unix.NFT_MSG_DELSETELEM, 0, set, elements)
}

// flush queues the removal of all elements.
func (t *transaction) flush(set *nftables.Set) {
	t.changeSet(unix.NFT_MSG_DELSETELEM, 0, set, nil)
}

func (t *transaction) changeSet(kind netlink.HeaderType, flags netlink.HeaderFlags, set *nftables.Set, elements []element) {
	ae := netlink.NewAttributeEncoder()
	ae.ByteOrder = binary.BigEndian
	ae.String(unix.NFTA_SET_ELEM_LIST_TABLE, set.Table.Name)
	ae.String(unix.NFTA_SET_ELEM_LIST_SET, set.Name)
	if len(elements) > 0 {
		ae.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(list *netlink.AttributeEncoder) error {
			for _, e := range elements {
				list.Nested(unix.NFTA_LIST_ELEM, e.encode)
			}
			return nil
		})
	}
	t.appendMessage(kind, flags, set.Table, ae)
}

// flushChain queues the removal of all rules of a chain.
func (t *transaction) flushChain(table *nftables.Table, chain string) {
	ae := netlink.NewAttributeEncoder()
	ae.String(unix.NFTA_RULE_TABLE, table.Name)
	ae.String(unix.NFTA_RULE_CHAIN, chain)
	t.appendMessage(unix.NFT_MSG_DELRULE, 0, table, ae)
}

// addRule queues a rule at the end of a chain.
func (t *transaction) addRule(table *nftables.Table, chain string, r rule) {
	ae := netlink.NewAttributeEncoder()
	ae.String(unix.NFTA_RULE_TABLE, table.Name)
	ae.String(unix.NFTA_RULE_CHAIN, chain)
	ae.Nested(unix.NFTA_RULE_EXPRESSIONS, func(list *netlink.AttributeEncoder) error {
		for _, e := range slices.Concat(r.parts...) {
			list.Do(netlink.Nested|unix.NFTA_LIST_ELEM, func() ([]byte, error) { return expr.Marshal(byte(table.Family), e) })
		}
		return nil
	})
	if r.comment != "" {
		ae.Bytes(unix.NFTA_RULE_USERDATA, userdata.AppendString(nil, userdata.TypeComment, r.comment))
	}
	t.appendMessage(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, table, ae)
}

func (t *transaction) appendMessage(
	kind netlink.HeaderType, flags netlink.HeaderFlags, table *nftables.Table, ae *netlink.AttributeEncoder,
) {
	attributes, err := ae.Encode()
	if err != nil && t.err == nil {
		t.err = fmt.Errorf("encode a change of table %s: %w", table.Name, err)
	}
	t.messages = append(t.messages, netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind, Flags: netlink.Request | flags},
		Data:   append(nfgenmsg(byte(table.Family), 0), attributes...),
	})
}

func (e element) encode(ae *netlink.AttributeEncoder) error {
	ae.Nested(unix.NFTA_SET_ELEM_KEY, func(key *netlink.AttributeEncoder) error {
		key.Bytes(unix.NFTA_DATA_VALUE, e.key)
		return nil
	})
	if e.timeout > 0 {
		ae.Uint64(unix.NFTA_SET_ELEM_TIMEOUT, uint64(e.timeout.Milliseconds()))
		ae.Uint64(unix.NFTA_SET_ELEM_EXPIRATION, uint64(e.expiration.Milliseconds()))
	}
	return nil
}

// batch returns the messages between the delimiters that nfnetlink requires. Only the last one is acknowledged.
func (t *transaction) batch() []netlink.Message {
	delimiter := func(kind netlink.HeaderType) netlink.Message {
		return netlink.Message{
			Header: netlink.Header{Type: kind, Flags: netlink.Request},
			Data:   nfgenmsg(unix.AF_UNSPEC, unix.NFNL_SUBSYS_NFTABLES),
		}
	}
	batch := append([]netlink.Message{delimiter(unix.NFNL_MSG_BATCH_BEGIN)}, t.messages...)
	batch[len(batch)-1].Header.Flags |= netlink.Acknowledge
	return append(batch, delimiter(unix.NFNL_MSG_BATCH_END))
}

const nfgenmsgSize = 4

// nfgenmsg returns the header of an nfnetlink message, struct nfgenmsg.
func nfgenmsg(family, resource byte) []byte {
	return []byte{family, unix.NFNETLINK_V0, 0, resource}
}
