// Package hook runs the operator's scripts for a group, and configures what accompanies its addresses.
//
// A handover waits for the prepare and release scripts, which package serving runs through [Handover]. Everything else
// follows the groups that this node serves, and nothing waits for it:
//
//   - [Notifier] runs the notify scripts when the node's role changes.
//   - [Attacher] runs the attach script, which points a cloud's network at the holder.
//   - [Routes] installs the groups' routes and policy routing rules.
//   - [RoutingFence] ends the host's BGP and BFD sessions when the lease for a routed group expires.
package hook
