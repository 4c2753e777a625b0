package lab

import (
	"fmt"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// applyFilter atomically replaces the switch's nftables rules with those for the current one-way cuts, partition and
// blocked pairs. The caller holds l.mu.
func (l *Lab) applyFilter() error {
	c, err := nftables.New(nftables.WithNetNSFd(int(l.Switch.handle)))
	if err != nil {
		return fmt.Errorf("filter on the switch: %w", err)
	}
	table := &nftables.Table{Family: nftables.TableFamilyBridge, Name: "lab"}
	c.AddTable(table)
	c.DelTable(table)
	c.AddTable(table)
	// The prerouting hook runs before MAC learning, so the bridge learns nothing from a frame that is lost on the cable.
	lost := c.AddChain(&nftables.Chain{
		Table: table, Name: "lost", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityFilter,
	})
	forward := c.AddChain(&nftables.Chain{
		Table: table, Name: "forward", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter,
	})
	add := func(chain *nftables.Chain, exprs ...expr.Any) {
		exprs = append(exprs, &expr.Verdict{Kind: expr.VerdictDrop})
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: exprs})
	}
	for p, d := range l.damage {
		for _, link := range p.links() {
			if d.out {
				add(lost, matchLink(expr.MetaKeyIIF, link)...)
			}
			if d.in {
				add(forward, matchLink(expr.MetaKeyOIF, link)...)
			}
			if d.lost > 0 {
				add(lost, append(matchLink(expr.MetaKeyIIF, link), matchRandom(d.lost)...)...)
				add(forward, append(matchLink(expr.MetaKeyOIF, link), matchRandom(d.lost)...)...)
			}
		}
	}
	for _, pairs := range []map[hostPair]bool{l.split, l.blocked} {
		for pair := range pairs {
			for _, m := range matchPair(pair) {
				add(forward, m...)
			}
		}
	}
	for _, match := range l.matchLossBetweenHosts() {
		add(forward, match...)
	}
	if err := c.Flush(); err != nil {
		return fmt.Errorf("filter on the switch: %w", err)
	}
	return nil
}

// matchLossBetweenHosts returns the rules for [Lab.DropBetweenHosts]. The caller holds l.mu.
func (l *Lab) matchLossBetweenHosts() (rules [][]expr.Any) {
	if l.hostLoss == 0 {
		return nil
	}
	for _, from := range l.Hosts {
		for _, to := range l.Hosts {
			for _, match := range matchPair(hostPair{from, to}) {
				rules = append(rules, append(match, matchRandom(l.hostLoss)...))
			}
		}
	}
	return rules
}

func matchLink(key expr.MetaKey, link netlink.Link) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: key, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.NativeEndian.PutUint32(uint32(link.Attrs().Index))},
	}
}

// matchRandom matches a random share of the frames, given in parts per thousand.
func matchRandom(perMille uint32) []expr.Any {
	return []expr.Any{
		&expr.Numgen{Register: 1, Modulus: 1000, Type: unix.NFT_NG_RANDOM},
		// The random number is in host byte order, but nftables compares in network byte order.
		&expr.Byteorder{SourceRegister: 1, DestRegister: 1, Op: expr.ByteorderHton, Len: 4, Size: 4},
		&expr.Cmp{Op: expr.CmpOpLt, Register: 1, Data: binaryutil.BigEndian.PutUint32(perMille)},
	}
}

// matchPair returns rules that match frames from one host to the other, one rule per path through the bridges.
func matchPair(pair hostPair) (rules [][]expr.Any) {
	between := func(from, to *Port) {
		for _, in := range from.links() {
			for _, out := range to.links() {
				rules = append(rules, append(matchLink(expr.MetaKeyIIF, in), matchLink(expr.MetaKeyOIF, out)...))
			}
		}
	}
	between(pair.from.Port, pair.to.Port)
	if pair.from.Second != nil && pair.to.Second != nil {
		between(pair.from.Second, pair.to.Second)
	}
	return rules
}
