// Package lease ensures that at most one node serves a virtual IP address. It is the heart of the core tier.
//
// Every voter grants an address to one node at a time. A node may serve an address only while a quorum of the voters
// grants it to that node. Any two quorums share a voter, so two nodes can never qualify at once. No leader, log entry
// or disk write is on this path. The rules are the pure state machines of package promise; this package connects them
// to the clock, the network and the kernel.
//
// # The parts
//
//   - The [Manager] runs on every node, and gives time, datagrams and the Raft log to the next two.
//   - The [Lease] is the node's own. It renews with all voters, and releases an address only when the host cannot serve it.
//   - The [Voter] grants leases to all nodes, and saves its grants for the next process.
//   - The [Gate] says which addresses the host may serve, and until when.
//   - The [Fence] turns that into state of the kernel's packet filter, which closes by itself at a deadline, even if the daemon
//     hangs or is killed.
//   - The [Server] makes the fence guard every virtual IP, and adds granted addresses to the host.
//   - The [Host] opens the fence when the daemon starts, and hands it to the next process under a [RestartHold].
//   - The [Will] lets another process release the addresses if the daemon dies.
//   - [Hooks] runs scripts under the lease, and [Fallback] serves without one where the specification permits that.
//
// The caller, package serving, says which addresses the node wants ([Lease.Claim]), learns which ones were granted
// ([Gate.Granted]), and asks for them to be served ([Server.Serve]). Safety does not depend on what it says.
//
// # A failover
//
// Nodes A, B and C vote, and A holds address X. The Raft leader has named B as A's successor in advance, so B has
// already claimed X with every voter, second in line. The times are those of the default profile.
//
//	   0 ms  A sends a renewal to all voters. When a quorum has acknowledged it, A's lease runs until 1000 ms, and
//	         Gate.SetDeadline arms the fence. Each voter keeps its grant until 1020 ms: the lease, plus 1 % for
//	         clock drift, plus a margin of 10 ms.
//	  50 ms  A fails, hangs or is partitioned, so it misses the renewal that is due at 200 ms.
//	 875 ms  If A's daemon hangs, its kernel has closed the fence. It is armed early because kernel timers may run slow.
//	         A daemon that is running arms it again for what is left (Lease.refreshTimeouts).
//	1020 ms  The timers of B and C fire (Manager.tick). Each voter ends A's session, grants X to the first claimant in
//	         line, which is B, and sends B a response that says so.
//	1021 ms  B has grants from a quorum. Its client acquires X (Lease.performOnce), and the Gate wakes package serving.
//	         At its request, the Server passes X through the fence, adds it to the interface and announces it.
//
// Only afterwards does B record the takeover in the Raft log. Nothing waits for that.
//
// # A planned move
//
// The leader assigns X to B in the log, and B claims X with a newer generation. The voters tell A about the
// challenger. When a quorum has done so, A's client revokes X, the Fence blocks it, and only then does A
// release it to the voters, which grant it to B. This takes two round trips instead of a lease.
//
// README.md covers restarts, restart-hold, and what happens when the kernel or the disk is slow.
package lease
