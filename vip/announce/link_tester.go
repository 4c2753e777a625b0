package announce

import (
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// LinkTest checks whether a link carries frames from other hosts. A carrier does not prove that: a switch port with the
// spanning tree protocol forwards nothing for up to 30 seconds after it gets one. Only one goroutine may use a
// LinkTest.
type LinkTest struct{ packetSocket }

// OpenLinkTest starts to listen on an interface in this process's network namespace.
func OpenLinkTest(name string) (LinkTest, error) {
	s, err := listenOn(name, unix.ETH_P_ALL, forwardedFilter)
	return LinkTest{s}, err
}

// forwardedFilter accepts only frames that prove that the switch port forwards. It rejects what a switch sends itself:
// link-layer control frames (spanning tree, LLDP, LACP) and multicast, such as membership queries. Neighbour
// advertisements count although they are multicast, because they may be replies to SendProbes.
var forwardedFilter = []bpf.Instruction{
	bpf.LoadExtension{Num: bpf.ExtType},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 9}, // drop
	bpf.LoadExtension{Num: bpf.ExtProto},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_ARP, SkipTrue: 6}, // accept
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IP, SkipTrue: 3},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.ETH_P_IPV6, SkipTrue: 5}, // drop
	bpf.LoadAbsolute{Off: icmpv6At, Size: 1},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: neighbourAdvertisement, SkipTrue: 2}, // accept
	bpf.LoadExtension{Num: bpf.ExtType},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_MULTICAST, SkipTrue: 1}, // drop
	bpf.RetConstant{Val: 1},
	bpf.RetConstant{Val: 0},
}

// Received reports whether a frame from another host has arrived since the last call. It does not block.
func (t LinkTest) Received() bool {
	received := false
	for range t.queued() {
		received = true
	}
	return received
}
