package condition

import "slices"

// The codes. The table below describes each of them.
const (
	NotInCluster      Code = "not_in_cluster"
	StartupBlocked    Code = "startup_blocked"
	DroppedByRecovery Code = "dropped_by_recovery"
	NodeRemoved       Code = "node_removed"
	DuplicateNode     Code = "duplicate_node"
	SpecRejected      Code = "specification_rejected"
	NoQuorum          Code = "no_quorum"
	VRRPFallback      Code = "vrrp_fallback"
	CatchingUp        Code = "catching_up"

	GroupDown            Code = "group_down"
	GroupUnreachable     Code = "group_unreachable"
	VirtualMACBlocked    Code = "virtual_mac_blocked"
	ServiceFailing       Code = "service_failing"
	ServiceStarting      Code = "service_starting"
	ServiceUnreachable   Code = "service_unreachable"
	AddressInUse         Code = "address_in_use"
	AddressConflict      Code = "address_conflict"
	AttachFailed         Code = "attach_failed"
	AttachInProgress     Code = "attach_in_progress"
	FenceClosed          Code = "fence_closed"
	GroupUnverified      Code = "group_unverified"
	AttachUnverified     Code = "attach_unverified"
	GroupPartlyReachable Code = "group_partly_reachable"
	PingsDropped         Code = "pings_dropped"
	GroupNotProbed       Code = "group_not_probed"

	SinglePointOfFailure Code = "single_point_of_failure"
	NoLeader             Code = "no_leader"
	TwoVoters            Code = "two_voters"
	NoWitness            Code = "no_witness"
	Paused               Code = "paused"
	NoGroups             Code = "no_groups"

	NodeFailed         Code = "node_failed"
	NodeUnreachable    Code = "node_unreachable"
	NodeStopped        Code = "node_stopped"
	NodeWithoutLease   Code = "node_without_lease"
	NodeDrained        Code = "node_drained"
	NodeUnfit          Code = "node_unfit"
	RestartHold        Code = "restart_hold"
	Drill              Code = "drill"
	NodeRestarting     Code = "node_restarting"
	SecretOutdated     Code = "secret_outdated"
	WitnessHasSecret   Code = "witness_has_secret"
	WitnessKeysInvalid Code = "witness_keys_invalid"
	UpgradePending     Code = "upgrade_pending"

	LinkDown        Code = "link_down"
	UDPBlocked      Code = "udp_blocked"
	TCPBlocked      Code = "tcp_blocked"
	WitnessSlow     Code = "witness_slow"
	SegmentIsolated Code = "segment_isolated"
	FramesLost      Code = "frames_lost"

	CheckFailing   Code = "check_failing"
	CheckBroken    Code = "check_broken"
	CheckTestsVIP  Code = "check_tests_vip"
	InterfaceDown  Code = "interface_down"
	BondDegraded   Code = "bond_degraded"
	CannotHold     Code = "cannot_hold"
	Blackholed     Code = "blackholed"
	ServiceFailed  Code = "service_failed"
	RoutesMissing  Code = "routes_missing"
	PrepareFailed  Code = "prepare_failed"
	ReleaseFailed  Code = "release_failed"
	NotifyFailed   Code = "notify_failed"
	ScriptDiffers  Code = "script_differs"
	StaleHost      Code = "stale_host"
	PrefixTooWide  Code = "prefix_too_wide"
	ForeignAddress Code = "foreign_address"
	ForeignVRRP    Code = "foreign_vrrp"
	VRRPMismatch   Code = "vrrp_mismatch"
	RestartPending Code = "restart_pending"
	FenceDisabled  Code = "fence_disabled"
	FenceRemoved   Code = "fence_removed"

	DiskFailed     Code = "disk_failed"
	DiskHung       Code = "disk_hung"
	DiskNearlyFull Code = "disk_nearly_full"
	DiskSlow       Code = "disk_slow"
)

// Definition is one row of the table. Message and Remedy may contain {group} and {node}, which stand for
// [Condition.Subject] and [Condition.Node].
type Definition struct {
	Code     Code
	Severity Severity
	Message  string
	Remedy   string
}

// Definitions returns the table.
func Definitions() []Definition { return slices.Clone(table) }

// Definition returns the row of the table for a code. A code that only a newer release knows is described as a
// warning with the code as its message.
func (c Code) Definition() Definition {
	if i := c.position(); i >= 0 {
		return table[i]
	}
	return Definition{Code: c, Severity: Warning, Message: string(c) + " on {node}", Remedy: "Run `vipctl status` on {node}."}
}

// position returns the index of a code in the table, or -1 if it is unknown.
func (c Code) position() int {
	return slices.IndexFunc(table, func(d Definition) bool { return d.Code == c })
}

// retest is the remedy for a node that has failed to serve a group. A drill is a real failover, so it reaches the last choice only
// if there is no other.
const retest = "{node} is the last choice until the group's `damping` time has passed. With any other standby drained, " +
	"`vipctl drill {group}` tests it sooner."

// table lists the conditions in the order in which they are shown within one severity. After changing it, regenerate
// docs/troubleshooting.md with `go test ./cluster/condition -update`.
var table = []Definition{
	// The node that produced the status.
	{
		Code: NotInCluster, Severity: Critical,
		Message: "{node} is not a member of a cluster",
		Remedy: "To create a cluster, run `vipctl init`. To join one, run `vipctl token` on a member and pass its " +
			"output to `vipctl join -` on {node}.",
	},
	{
		Code: StartupBlocked, Severity: Critical,
		Message: "{node} is waiting to start",
		Remedy:  "The daemon continues by itself as soon as it can.",
	},
	{
		Code: DroppedByRecovery, Severity: Critical,
		Message: "{node} is no longer a member, because the cluster was recovered without it",
		Remedy:  "Run `vipctl token` on a member and pass its output to `vipctl join -` on {node}.",
	},
	{
		Code: NodeRemoved, Severity: Critical,
		Message: "{node} was removed from the cluster",
		Remedy: "To rejoin, run `vipctl token` on a member and pass its output to `vipctl join -` on {node}. " +
			"To forget the cluster, run `vipctl leave` on {node}.",
	},
	{
		Code: DuplicateNode, Severity: Critical,
		Message: "Another process is running under the name {node}",
		Remedy: "If the host was cloned, stop vipd on the clone and delete its data directory. Then restart vipd " +
			"on {node}.",
	},
	{
		Code: WitnessKeysInvalid, Severity: Critical,
		Message: "The other nodes do not accept the keys of the witness {node}",
		Remedy: "Run `vipctl token` on a host and pass its output to `vipctl join -` on {node}, which keeps its data. " +
			"Without a quorum, use `vipctl token --with-secret`.",
	},
	{
		Code: SpecRejected, Severity: Critical,
		Message: "{node} has rejected the cluster's specification",
		Remedy: "A witness may be compromised: disconnect it and run `vipctl evict` for it; see SECURITY.md. The cause can " +
			"also be a disk that was rolled back, or an upgrade from a release without signatures; then first start any " +
			"host that is down. On {node}, `vipctl get` prints the last accepted specification if there is one, and " +
			"`vipctl get --rejected` the other. Review them, and pass the right one to `vipctl apply`.",
	},
	{
		Code: NoQuorum, Severity: Critical,
		Message: "{node} has no quorum",
		Remedy: "Start the voters that are down, or repair the network. To find a firewall that blocks vipd, run " +
			"`vipctl doctor` on every host. If a majority of the voters is lost for good, or is up but elects no leader, " +
			"run `vipctl recover`.",
	},
	{
		Code: VRRPFallback, Severity: Warning,
		Message: "{node} has fallen back to VRRP, so split brain is possible",
		Remedy:  "Restore the quorum. The fallback then ends by itself.",
	},
	{
		Code: CatchingUp, Severity: Critical,
		Message: "{node} does not have the current state of the cluster yet",
		Remedy: "This normally ends a few seconds after the start. Until then, run `vipctl status` on another " +
			"node.",
	},

	// Groups.
	{
		Code: GroupDown, Severity: Critical,
		Message: "No node is serving {group}",
		Remedy:  "`vipctl why {group}` shows what prevents each node from serving it.",
	},
	{
		Code: GroupUnreachable, Severity: Critical,
		Message: "Clients cannot reach {group} on {node}",
		Remedy: "Check the firewall of {node}, and whether the network drops addresses that it has not assigned: " +
			"port security, IP source guard, dynamic ARP inspection or a cloud's allowed address pairs.",
	},
	{
		Code: VirtualMACBlocked, Severity: Critical,
		Message: "Clients cannot reach the virtual MAC address of {group} on {node}",
		Remedy: "Allow the MAC address (VMware: forged transmits and MAC address changes; Hyper-V: MAC address " +
			"spoofing; switches: port security), or remove `virtual_mac` from the group. `vipctl doctor` checks the host's sysctls.",
	},
	{
		Code: ServiceFailing, Severity: Critical,
		Message: "{group} is on {node}, where a health check is failing",
		Remedy:  "Repair the service. `vipctl why {group}` shows whether another node could take the group.",
	},
	{
		Code: ServiceStarting, Severity: Critical,
		Message: "The service of {group} has not started on {node} yet",
		Remedy:  "If the check has not passed by the end of its `start_period`, the group moves to another node.",
	},
	{
		Code: AddressInUse, Severity: Critical,
		Message: "Another host is using an address of {group}",
		Remedy: "Remove the address from that host; the switch's MAC address table shows its port. If the network " +
			"replies for every address (proxy ARP), set `probe: false` for the group.",
	},
	{
		Code: AddressConflict, Severity: Critical,
		Message: "Another host also claims an address of {group}, which {node} holds",
		Remedy:  "Remove the address from that host; the switch's MAC address table shows its port. The condition ends a minute later.",
	},
	{
		Code: AttachFailed, Severity: Critical,
		Message: "The network does not route {group} to {node}",
		Remedy:  "Run the group's `attach` script by hand on {node}, and check its credentials.",
	},
	{
		Code: AttachInProgress, Severity: Critical,
		Message: "The network is still moving {group} to {node}",
		Remedy:  "Wait for the provider. If the move has not finished within the `timeout` of `attach`, another node takes over.",
	},
	{
		Code: FenceClosed, Severity: Critical,
		Message: "{node} has a lease, but its packet filter is blocking its virtual IPs",
		Remedy:  "Run `journalctl -u vipd` on {node} to see why the filter could not be updated.",
	},
	{
		Code: GroupUnverified, Severity: Warning,
		Message: "It is unknown whether clients can reach {group} on {node}",
		Remedy: "Try the address from a client. Only another host on the group's network can test it, so start one, " +
			"or check that the switch connects them (VLAN). If the hosts are isolated from each other on purpose, " +
			"set `probe: false` for the group.",
	},
	{
		Code: ServiceUnreachable, Severity: Warning,
		Message: "The service of {group} works on {node}, but its check fails from the other hosts",
		Remedy: "Try the service from a client. If that fails too, check the firewall of {node} and the MTU of its switch port; " +
			"`vipctl move {group} NODE` moves the group. Otherwise let the service admit the other hosts, exempt the " +
			"address from their own NAT rules, or point the check at 127.0.0.1.",
	},
	{
		Code: AttachUnverified, Severity: Warning,
		Message: "It is unknown whether the network routes {group} to {node}",
		Remedy: "Run the group's `attach` script by hand on {node}, and check that it can reach the provider's " +
			"API.",
	},
	{
		Code: GroupPartlyReachable, Severity: Warning,
		Message: "Some nodes cannot reach {group} on {node}",
		Remedy:  "Check the network between those nodes and {node}.",
	},
	{
		Code: PingsDropped, Severity: Warning,
		Message: "An address of {group} on {node} does not reply to pings",
		Remedy: "Try the address from a client. Check the firewall, the NAT rules and the routes of {node}, then IP " +
			"source guard and port security on the switch. If pings are now blocked on purpose, allow them from the " +
			"other nodes.",
	},
	{
		Code: GroupNotProbed, Severity: Info,
		Message: "vipd does not test whether clients can reach {group}",
		Remedy:  "Monitor the address from outside the cluster.",
	},

	// Redundancy.
	{
		Code: SinglePointOfFailure, Severity: Warning,
		Message: "A failure of {node} would cause an outage",
		Remedy:  "Fix the other conditions, or add a node. `vipctl why GROUP` shows which nodes can take over.",
	},
	{
		Code: NoLeader, Severity: Warning,
		Message: "The cluster has no leader",
		Remedy: "Failover still works, but commands and moves by priority wait. Elections need TCP between the voters and " +
			"working disks; `vipctl doctor` tests both. To move groups off a host meanwhile, run `systemctl stop vipd` there.",
	},
	{
		Code: TwoVoters, Severity: Warning,
		Message: "The cluster has only two voters, so it needs both for a quorum",
		Remedy: "Add a witness: run `vipctl witness`, then run the command that it prints on a third machine, " +
			"such as a NAS or a small virtual server. If you have only two machines, connect them with a cable of their own, " +
			"add it to `listen`, and give all groups `on_quorum_loss: vrrp`.",
	},
	{
		Code: NoWitness, Severity: Info,
		Message: "The two hosts have no witness, so both serve the groups if all links between them fail",
		Remedy: "That is acceptable for resolvers and stateless proxies, but not for a database. To rule it out, " +
			"run `vipctl witness`, and remove `on_quorum_loss: vrrp` from the groups.",
	},
	{
		Code: Paused, Severity: Warning,
		Message: "Automatic failover is paused",
		Remedy:  "Run `vipctl resume`. To move a group without ending the pause, run `vipctl move` or `vipctl drain`.",
	},
	{
		Code: NoGroups, Severity: Warning,
		Message: "The cluster has no groups yet",
		Remedy:  "Define virtual IPs with `vipctl apply -f FILE`.",
	},

	// Nodes.
	{
		Code: NodeFailed, Severity: Warning,
		Message: "{node} has failed",
		Remedy: "Start the host, or check `systemctl status vipd` and the network on {node}. If it is lost for " +
			"good, run `vipctl remove {node}`.",
	},
	{
		Code: NodeUnreachable, Severity: Warning,
		Message: "{node} is not responding",
		Remedy:  "Start the host, or check `systemctl status vipd` and the network on {node}.",
	},
	{
		Code: NodeStopped, Severity: Warning,
		Message: "vipd is stopped on {node}",
		Remedy:  "Run `systemctl start vipd` on {node}.",
	},
	{
		Code: NodeWithoutLease, Severity: Warning,
		Message: "{node} is running, but has no lease",
		Remedy:  "Run `vipctl status` on {node} to see why.",
	},
	{
		Code: NodeDrained, Severity: Warning,
		Message: "{node} is drained",
		Remedy:  "Run `vipctl undrain {node}` when the maintenance is over.",
	},
	{
		Code: NodeUnfit, Severity: Warning,
		Message: "{node} cannot hold any group",
		Remedy:  "Correct the cause on {node}, and restart its vipd if the warning stays.",
	},
	{
		Code: RestartHold, Severity: Warning,
		Message: "{node} has a restart-hold, which delays failover if it crashes",
		Remedy:  "Wait until the hold expires. A restart does not end it, because the voters have promised to wait.",
	},
	{
		Code: Drill, Severity: Info,
		Message: "A drill is rehearsing the failure of {node}",
		Remedy:  "The drill ends by itself. `vipctl events` shows who started it.",
	},
	{
		Code: NodeRestarting, Severity: Warning,
		Message: "{node} is not responding during its restart-hold",
		Remedy:  "If the daemon does not return, its groups fail over when the hold expires.",
	},
	{
		Code: SecretOutdated, Severity: Warning,
		Message: "{node} missed a rotation of the cluster's secret, so the other nodes reject it",
		Remedy:  "Run `vipctl token` on a member and pass its output to `vipctl join -` on {node}.",
	},
	{
		Code: WitnessHasSecret, Severity: Info,
		Message: "The witness {node} has the cluster secret, so it can configure the hosts",
		Remedy: "Unless you trust {node} like a host, run `vipctl leave` there and add it again with `vipctl witness`. " +
			"Then run `vipctl secret rotate`.",
	},
	{
		Code: UpgradePending, Severity: Warning,
		Message: "Some features are unavailable until all nodes are upgraded",
		Remedy:  "Upgrade vipd on those nodes.",
	},

	// The network between the nodes.
	{
		Code: LinkDown, Severity: Warning,
		Message: "A link of {node} is down",
		Remedy: "The nodes still reach each other through another link. Check the cables, the switch and the firewalls of this one; " +
			"`vipctl doctor` on both hosts looks for the cause. If the link is gone for good, take it out of `listen` on both, " +
			"and restart their vipd one at a time.",
	},
	{
		Code: UDPBlocked, Severity: Warning,
		Message: "{node} is not receiving UDP packets",
		Remedy: "Leases are renewed over UDP. Check the cables and the switch, and allow the gossip port in both directions; " +
			"`vipctl doctor` on both hosts looks for the cause.",
	},
	{
		Code: TCPBlocked, Severity: Warning,
		Message: "{node} cannot open a TCP connection",
		Remedy: "Raft needs TCP to elect a leader. Check the cables and the switch, and allow the cluster port; " +
			"`vipctl doctor` on both hosts looks for the cause. If the warning comes and goes, look for a cable that loses frames.",
	},
	{
		Code: WitnessSlow, Severity: Warning,
		Message: "The witness {node} responds too slowly for the lease",
		Remedy:  "Use a witness that is closer, or run `vipctl profile wan`.",
	},
	{
		Code: SegmentIsolated, Severity: Warning,
		Message: "{node} has a link, but exchanges no frames with the other nodes",
		Remedy:  "Check the cable, the switch port and its VLAN.",
	},
	{
		Code: FramesLost, Severity: Warning,
		Message: "Many frames to or from {node} get lost",
		Remedy: "Check the cable and the switch port, and the error counters in `ip -s link`. The node is the last choice for " +
			"the groups on that interface, and gives them up if the other hosts lose no frames.",
	},

	// What a host needs to serve a group.
	{
		Code: CheckFailing, Severity: Warning,
		Message: "A health check is failing on {node}",
		Remedy:  "Repair the service. `vipctl checks` shows all results.",
	},
	{
		Code: CheckBroken, Severity: Warning,
		Message: "A health check on {node} cannot get a result",
		Remedy: "Make the file of a `file` check readable by the user vipd, and put a number on its first line. " +
			"A `unit` check needs the capabilities in vipd's own unit.",
	},
	{
		Code: CheckTestsVIP, Severity: Warning,
		Message: "A health check of {group} tests the holder from every host, so it cannot move the group",
		Remedy:  "Add `about: service` to the check. To test each host itself, connect to 127.0.0.1, and name the site with `host`.",
	},
	{
		Code: InterfaceDown, Severity: Warning,
		Message: "An interface of {node} is unusable",
		Remedy:  "Check `ip link` on {node}, the cable and the switch port.",
	},
	{
		Code: BondDegraded, Severity: Warning,
		Message: "A bond of {node} has lost a link",
		Remedy:  "Run `vipctl bond` on {node} to see which link is down.",
	},
	{
		Code: CannotHold, Severity: Warning,
		Message: "{node} cannot hold {group}",
		Remedy:  "Fix the cause on {node}; `vipctl doctor` there may help.",
	},
	{
		Code: Blackholed, Severity: Warning,
		Message: "{group} was unreachable when {node} last held it, and is untested there since",
		Remedy:  "Make the network pass the address to {node}. " + retest,
	},
	{
		Code: ServiceFailed, Severity: Warning,
		Message: "A service check of {group} failed when {node} last held it, and is untested there since",
		Remedy: "Repair the service or the firewall on {node}. " + retest + " So does `vipctl move {group} {node}` while the " +
			"group is down. The wait also ends when the check begins to pass on the loopback address.",
	},
	{
		Code: RoutesMissing, Severity: Warning,
		Message: "{node} could not add the routes of {group}",
		Remedy:  "Correct `routes` and `rules` in the specification, or the network configuration of {node}.",
	},
	{
		Code: PrepareFailed, Severity: Warning,
		Message: "The prepare script of {group} failed on {node}",
		Remedy:  "Repair the cause; `journalctl -u vipd` on {node} has the script's output. " + retest,
	},
	{
		Code: ReleaseFailed, Severity: Warning,
		Message: "The release script of {group} failed on {node}",
		Remedy: "The group has moved anyway, so check what the script left behind on {node}. " +
			"`journalctl -u vipd` there has its output. The warning ends after the group's `damping` time.",
	},
	{
		Code: ScriptDiffers, Severity: Warning,
		Message: "A script differs between the hosts",
		Remedy:  "Copy the right version to all hosts. If they need different settings, let the script read those from a file.",
	},
	{
		Code: StaleHost, Severity: Warning,
		Message: "{node} may not hold {group} again, because another host has taken it since",
		Remedy: "Bring the data on {node} up to date, for example by making it a replica of the holder. " +
			"Then run `vipctl readmit {group} {node}`.",
	},
	{
		Code: NotifyFailed, Severity: Warning,
		Message: "A notify script of {group} failed on {node}",
		Remedy: "`journalctl -u vipd` on {node} has the script's output. The warning ends when the group's scripts next " +
			"succeed there. A move runs them, and so does a restart of vipd.",
	},
	{
		Code: PrefixTooWide, Severity: Warning,
		Message: "An address of {group} has a shorter prefix than its subnet",
		Remedy: "Correct the prefix length in the specification. Otherwise replies to clients in neighbouring " +
			"subnets bypass the router and are lost.",
	},
	{
		Code: ForeignAddress, Severity: Warning,
		Message: "Another program added a virtual IP on {node}",
		Remedy:  "Remove the address from the host's network configuration and from the interface.",
	},
	{
		Code: ForeignVRRP, Severity: Warning,
		Message: "Another VRRP daemon is running on {node}",
		Remedy: "Run `systemctl disable --now keepalived` on {node} before you remove `vrrp` from the last group. " +
			"To return the host to keepalived, run `vipctl leave` there instead.",
	},
	{
		Code: VRRPMismatch, Severity: Warning,
		Message: "A VRRP router outside the cluster is configured differently from {group}",
		Remedy:  "Use the same VRRP settings on all routers.",
	},
	{
		Code: RestartPending, Severity: Info,
		Message: "vipd has been replaced on {node}, but the former version is still running",
		Remedy: "Run `vipctl restart-hold 20s && systemctl restart vipd` on {node}. A witness, or a node that runs a VRRP router, " +
			"needs only the restart.",
	},
	{
		Code: FenceDisabled, Severity: Warning,
		Message: "{node} runs with `fence: none`, so split brain is possible if its daemon hangs",
		Remedy:  "Remove `fence: none` from the node file, and restart vipd. The kernel must have nftables.",
	},
	{
		Code: FenceRemoved, Severity: Warning,
		Message: "Another program removed the packet filter of vipd on {node}",
		Remedy: "vipd restores the filter by itself. Change the firewall's configuration so that it does not run " +
			"`flush ruleset`.",
	},

	// Disks.
	{
		Code: DiskFailed, Severity: Warning,
		Message: "The disk of {node} does not accept writes",
		Remedy: "The node still grants leases, but cannot vote or follow changes. Free some space or repair the file " +
			"system; the node resumes within seconds. Do not restart its vipd before that.",
	},
	{
		Code: DiskHung, Severity: Warning,
		Message: "The disk of {node} is not responding",
		Remedy: "The node keeps its groups, but cannot vote or follow changes. Repair the disk, or stop vipd on " +
			"{node}.",
	},
	{
		Code: DiskNearlyFull, Severity: Warning,
		Message: "The disk of {node} is nearly full",
		Remedy:  "Free some space. Once its reserve is used up, the node cannot vote or follow changes.",
	},
	{
		Code: DiskSlow, Severity: Warning,
		Message: "The disk of {node} is slow",
		Remedy: "Failover does not wait for the disk, but commands do. While vipd is stopped, copy the data directory to a " +
			"local disk that is not busy, and mount the copy at the same path.",
	},
}
