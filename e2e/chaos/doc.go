// Command chaos injects random faults into a cluster of real daemons. It looks for split brain, for acknowledged
// commands that are lost or reordered, and for a cluster that does not recover.
//
// Five vipd nodes, a client and two keepalived peers run in network namespaces. [Plan] derives the fault schedule from a
// seed, so a schedule can be replayed, although the daemons may behave differently the second time. A supervisor
// restarts daemons that exit, as systemd would. Three observers check the result:
//
//   - A probe queries every host for every address (see package probe).
//   - Clients write and read the specification through random nodes, and porcupine checks that their [history] is
//     linearizable.
//   - After the last fault, every group must have a holder within a time limit, and the status of all nodes must agree
//     with each other and with what the probe sees.
//
// Each run writes a directory with report.json, report.html (a timeline) and the daemons' logs.
//
// VRRP elects a master on each side of a partition, so two holders are a violation only if both are vipd nodes.
//
// Clock jumps are not injected, because time namespaces do not cover the wall clock. e2e/bonds tests them in a virtual
// machine.
package main
