package fence

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A timerID names one of the two timers of a timerSet. It is also the key of the timer's set element.
type timerID uint32

// other returns the second timer of the same set.
func (id timerID) other() timerID { return 1 - id }

// timerMask selects the timerID in the mark of a renewal packet. The whole mark must be in the set lease_session.
const timerMask = 1

const (
	// renewalChain is the name of the chain that executes renewal packets.
	renewalChain = "lease_renew"
	// renewalCounter is the name of the counter of executed renewal packets.
	renewalCounter = "lease_renewals"
	// renewalHook is the name of the base chain that receives renewal packets, unless another does that too. Its priority makes it
	// run before the usual firewall chains, which might drop them.
	renewalHook     = "lease_input"
	renewalPriority = -500
	// loopbackIndex is the interface index of lo in every network namespace.
	loopbackIndex = 1
	// dynsetDelete is NFT_DYNSET_OP_DELETE, which package unix lacks.
	dynsetDelete = 2
)

// A timerSet describes two kernel timers in an nftables table, and the rules that restart them when a renewal packet
// arrives. Each timer is a set element with a timeout, so other rules of the table can test whether it is running.
// A timerSet has no state; a renewer operates it.
type timerSet struct {
	table   *nftables.Table
	timers  *nftables.Set
	session *nftables.Set

	// Renewal packets arrive at hook. They have this EtherType, and match selects them.
	hook      nftables.ChainHook
	etherType uint16
	match     []expr.Any
	// payload returns the packet for a step, and hasStep matches that packet. Step 0 stops a timer, and step N sets it
	// to timeoutSteps[N-1]. The step is not part of the mark, because other programs' rules change marks.
	payload func(step uint16) []byte
	hasStep func(step uint16) []expr.Any
}

// newARPTimerSet returns the timers of a table in the arp family. Their renewal packet is an ARP packet with the
// reserved operation 0 (RFC 5494), which the ARP stack would ignore. The sender's IP address is the step.
func newARPTimerSet(table *nftables.Table, comment string) *timerSet {
	const (
		packetSize = 28
		senderIP   = 14
	)
	s := newTimerSet(table, comment)
	s.hook = arpInput
	s.etherType = unix.ETH_P_ARP
	s.payload = func(step uint16) []byte {
		packet := make([]byte, packetSize)
		copy(packet, []byte{0, unix.ARPHRD_ETHER, unix.ETH_P_IP >> 8, 0, 6, 4})
		binary.BigEndian.PutUint32(packet[senderIP:], uint32(step))
		return packet
	}
	s.hasStep = func(step uint16) []expr.Any {
		return slices.Concat(loadNetwork(senderIP, 4), equals(binary.BigEndian.AppendUint32(nil, uint32(step))))
	}
	return s
}

// newInetTimerSet returns the timers of a table in the inet family. Their renewal packet is an empty IPv4 packet of the
// given protocol, whose identification is the step. Each table needs its own protocol, because all inet tables see the
// same packets.
func newInetTimerSet(table *nftables.Table, protocol byte, comment string) *timerSet {
	const (
		versionAndLength = 0x4500
		headerSize       = 20
		identification   = 4
		protocolOffset   = 9
	)
	s := newTimerSet(table, comment)
	s.hook = *nftables.ChainHookPrerouting
	s.etherType = unix.ETH_P_IP
	s.match = slices.Concat(loadNetwork(protocolOffset, 1), equals([]byte{protocol})) // Every packet is tested, and this is cheapest.
	s.payload = func(step uint16) []byte {
		packet := make([]byte, headerSize)
		binary.BigEndian.PutUint16(packet[0:], versionAndLength)
		binary.BigEndian.PutUint16(packet[2:], headerSize)
		binary.BigEndian.PutUint16(packet[identification:], step)
		packet[protocolOffset] = protocol
		checksum := ^(versionAndLength + headerSize + step + uint16(protocol)) // RFC 791; all other fields are zero
		binary.BigEndian.PutUint16(packet[10:], checksum)
		return packet
	}
	s.hasStep = func(step uint16) []expr.Any {
		return slices.Concat(family(unix.NFPROTO_IPV4),
			loadNetwork(identification, 2), equals(binary.BigEndian.AppendUint16(nil, step)))
	}
	return s
}

func newTimerSet(table *nftables.Table, comment string) *timerSet {
	return &timerSet{
		table: table,
		timers: &nftables.Set{
			Table: table, Name: "lease", ID: 1, KeyType: nftables.TypeMark, KeyByteOrder: binaryutil.NativeEndian,
			HasTimeout: true, Dynamic: true, Comment: comment,
		},
		session: &nftables.Set{
			Table: table, Name: "lease_session", ID: 2, KeyType: nftables.TypeMark, KeyByteOrder: binaryutil.NativeEndian,
			Comment: "the marks of vipd's renewal packets on lo",
		},
	}
}

// create queues the sets and the chain that renewalRule calls. Both timers are stopped and there is no session. Call addCommands
// afterwards.
func (s *timerSet) create(c *nftables.Conn) error {
	for _, set := range []*nftables.Set{s.timers, s.session} {
		if err := c.AddSet(set, nil); err != nil {
			return fmt.Errorf("add set %s: %w", set.Name, err)
		}
	}
	addCounter(c, s.table, renewalCounter)
	c.AddChain(&nftables.Chain{Table: s.table, Name: renewalChain})
	return nil
}

// renewalRule returns the rule of a base chain that selects the renewal packets.
func (s *timerSet) renewalRule() rule {
	return newRule("renewal packet from vipd", s.match, loadMeta(expr.MetaKeyIIF), equals(nativeUint32(loopbackIndex)),
		loadMeta(expr.MetaKeyMARK), inSet(s.session.Name), verdict(expr.VerdictGoto, renewalChain))
}

// ownHook returns a base chain that only receives the renewal packets.
func (s *timerSet) ownHook() hook {
	return hook{chain{renewalHook, []rule{s.renewalRule()}}, s.hook, renewalPriority}
}

// addCommands queues the rules that execute renewal packets. They bypass the nftables library, which has the kernel
// echo and acknowledge every rule: that many replies overflow the socket's buffer in a user namespace.
func (s *timerSet) addCommands(tx *transaction) {
	drop := verdict(expr.VerdictDrop, "")
	command := func(step uint16, action *expr.Dynset) {
		action.SrcRegKey = reg
		action.SetName = s.timers.Name
		tx.addRule(s.table, renewalChain,
			newRule("", s.hasStep(step), loadMark(timerMask, 0), []expr.Any{action}, count(renewalCounter), drop))
	}
	command(0, &expr.Dynset{Operation: dynsetDelete})
	// An update would create a missing element, but a packet must never restart an expired timer.
	tx.addRule(s.table, renewalChain, newRule("", loadMark(timerMask, 0), notInSet(s.timers.Name), drop))
	for i, timeout := range timeoutSteps {
		command(uint16(i+1), &expr.Dynset{Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: timeout})
	}
}

// running matches every packet while the timer runs. nft has no syntax for looking up a constant, so the key is
// computed as (mark & 0) ^ id.
func (s *timerSet) running(id timerID) []expr.Any {
	return slices.Concat(loadMark(0, uint32(id)), inSet(s.timers.Name))
}

// expired is the negation of running.
func (s *timerSet) expired(id timerID) []expr.Any {
	return slices.Concat(loadMark(0, uint32(id)), notInSet(s.timers.Name))
}

// remaining returns the time left on each running timer. Reading does not wait for the nftables lock.
func (s *timerSet) remaining(c *nftables.Conn) (map[timerID]time.Duration, error) {
	elements, err := c.GetSetElements(s.timers)
	if err != nil {
		return nil, fmt.Errorf("read set %s: %w", s.timers.Name, err)
	}
	left := map[timerID]time.Duration{}
	for _, e := range elements {
		if len(e.Key) == 4 {
			left[timerID(binary.NativeEndian.Uint32(e.Key))] = e.Expires
		}
	}
	return left, nil
}

// renewals returns how many renewal packets the rules have executed. Reading does not wait for the nftables lock.
func (s *timerSet) renewals(c *nftables.Conn) (uint64, error) {
	return readCounter(c, s.table, renewalCounter)
}
