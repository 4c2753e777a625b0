package fence

import (
	"errors"
	"fmt"
	"sync"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// bufferSize is large enough to create the tables with tens of thousands of addresses in one transaction, and for the
// kernel's echo of every rule. In a user namespace, net.core.wmem_max and rmem_max limit it.
const bufferSize = 4 << 20

// withConn calls do with a new connection to nftables, and closes it afterwards.
func withConn(do func(*nftables.Conn) error) error {
	c, err := nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(nl *netlink.Conn) error {
		return errors.Join(nl.SetWriteBuffer(bufferSize), nl.SetReadBuffer(bufferSize))
	}))
	if err != nil {
		return fmt.Errorf("connect to nftables: %w", err)
	}
	err = do(c)
	_ = c.CloseLasting() // all replies have been read
	return err
}

// A reader keeps one connection for repeated reads. Reading never waits for the nftables lock, but closing a connection
// does. The zero reader is ready for concurrent use.
type reader struct {
	mu   sync.Mutex
	conn *nftables.Conn
	raw  *netlink.Conn // the socket of conn
}

// read calls do with the connection. An error closes the connection, because unread replies may be left.
func (r *reader) read(do func(*nftables.Conn) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conn == nil {
		conn, err := nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(raw *netlink.Conn) error {
			r.raw = raw
			return nil
		}))
		if err != nil {
			return fmt.Errorf("connect to nftables: %w", err)
		}
		r.conn = conn
	}
	if err := do(r.conn); err != nil {
		r.closeLocked()
		return err
	}
	return nil
}

// An encodedRule is a rule as the kernel encodes it.
type encodedRule struct {
	chain       string
	expressions []byte
}

// allChains makes dumpRules read a whole table.
const allChains = ""

// dumpRules returns the rules of a chain, and none if it does not exist. It leaves the expressions encoded, because
// decoding them with the nftables library takes ten times as long.
func (r *reader) dumpRules(table *nftables.Table, chain string) ([]encodedRule, error) {
	ae := netlink.NewAttributeEncoder()
	ae.String(unix.NFTA_RULE_TABLE, table.Name)
	if chain != allChains {
		ae.String(unix.NFTA_RULE_CHAIN, chain)
	}
	filter, err := ae.Encode()
	if err != nil {
		return nil, err
	}
	var replies []netlink.Message
	err = r.read(func(*nftables.Conn) error {
		replies, err = r.raw.Execute(netlink.Message{
			Header: netlink.Header{
				Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETRULE, Flags: netlink.Request | netlink.Dump,
			},
			Data: append(nfgenmsg(byte(table.Family), 0), filter...),
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	rules := make([]encodedRule, len(replies))
	for i, reply := range replies {
		attributes, err := vip.ParseAttributes(reply.Data[min(len(reply.Data), nfgenmsgSize):])
		if err != nil {
			return nil, err
		}
		rules[i] = encodedRule{
			chain: attributes.Text(unix.NFTA_RULE_CHAIN), expressions: attributes[unix.NFTA_RULE_EXPRESSIONS],
		}
	}
	return rules, nil
}

// close closes the connection. The next read opens a new one.
func (r *reader) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeLocked()
}

func (r *reader) closeLocked() {
	if r.conn != nil {
		_ = r.conn.CloseLasting() // it has failed or is no longer needed
		r.conn = nil
	}
}
