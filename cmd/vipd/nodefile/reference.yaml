# The node file configures the vipd daemon on one host. The virtual IPs are not configured here but in the cluster's
# specification; see `vipctl apply` and `vipctl get`.
#
# The daemon reads this file when it starts. After `systemctl reload vipd`, `vipctl reload` or SIGHUP, changes to bonds,
# labels, log.level, script_dirs, script_user and services take effect at once. All other keys need a restart.
#
# Every key is optional, and the values below are the defaults. Lines that are commented out show examples.

# The node's name, which must be unique in the cluster and cannot change after the node has joined. At most 63 letters,
# digits, `-` and `.`. Default: the host name, up to the first dot.
#node: node1

# The IPv4 or IPv6 address for cluster traffic, without a port, or a list of up to 8, as in [10.9.0.1, 192.168.99.1].
# They must be the host's own addresses, never virtual IPs. Each is a link, and the nodes use all links that work. A link
# may connect only some nodes, such as a cable between two hosts. `status`, `advertise` and `cluster.members` name a node by
# its first address. While the host has none of the addresses, the daemon waits.
# Default: the source address of the default route, preferring IPv4. A member keeps that address as long as the host
# has it, and then moves to the new one, as after a DHCP change.
#listen: 10.9.0.1

# The HOST or HOST:PORT at which other nodes reach this one if it is behind NAT, for example in a container with
# published ports. Forward PORT to gossip_port, and PORT + 1 to cluster_port. If you have changed those two ports, keep
# the same distance between the external ones. HOST may be a dynamic DNS name, which this node resolves once a minute,
# and every second while it has no quorum.
# Default: the first address of `listen`.
#advertise: nas.example.net

# The UDP and TCP port for gossip and lease renewals. Allow it between all nodes, in both directions.
gossip_port: 7956

# The TCP port for Raft and RPCs. It must differ from gossip_port. Allow it between all nodes, in both directions.
cluster_port: 7957

# The directory for the node's identity, the cluster secret and the Raft log: an absolute path on a local disk. If you
# delete it, the node has to join the cluster again. vipd-guard.service and vipd-bonds.service name the default path in
# ConditionPathExists and RequiresMountsFor. If you change the path, override those too, or systemd skips both units.
data_dir: /var/lib/vipd

# The unix socket that vipctl connects to: an absolute path of at most 107 bytes. Anyone who can open it may read the
# status. Only root, the daemon's user and command_group may send commands, which `vipctl events` lists with their user.
# If you change the path, set VIPD_SOCKET in your shell, and in the unit so that `systemctl reload vipd` keeps working.
socket: /run/vipd/vipd.sock

# The owner of the socket, by name or ID. Setting another user requires root or CAP_CHOWN. Default: the daemon's user.
#socket_owner: root

# The group of the socket, by name or ID. Unless the daemon runs as root, it starts only if its user belongs to that
# group: run `usermod -aG GROUP vipd` first. Default: the daemon's group.
#socket_group: adm

# The mode of the socket, in octal. Opening the socket requires write permission. The owner must have read
# and write permission.
socket_mode: "0660"

# A group, by name or ID, whose members may send commands if they can open the socket. That gives them control of the
# whole cluster. A user who was added to the group has to log in again. Default: none.
#command_group: vipadmin

# Labels for groups that select their nodes, as with `selector: {rack: a}` in the specification. Keys and values have at
# most 63 letters, digits, `_`, `.` and `-`, and begin with a letter or digit. Default: none.
#labels: {rack: a, site: north}

# Whether this node is a witness, like `vipd --witness`. A witness votes, so that two hosts survive the loss of one, but
# never holds an address. It needs no privileges, no nftables and no access to the service network. It cannot configure
# the hosts, but a compromised witness can cause an outage or split brain.
witness: false

# What keeps this host from serving a virtual IP after its lease has expired:
#   nftables  Rules in the kernel that expire by themselves, even if the daemon hangs or was killed. The daemon does not
#             start on a kernel without nftables.
#   none      Only the daemon. If it hangs, split brain is possible, and `vipctl status` warns about that.
fence: nftables

# Whether the daemon uses real-time scheduling (SCHED_RR), so that a busy host does not delay lease renewals. This
# requires CAP_SYS_NICE. Without it, the daemon logs a warning and uses normal scheduling. A witness ignores this key.
realtime: true

# Forms a cluster automatically, for machine images and cloud-init. Use the same section on all hosts. Without it, the
# daemon waits for `vipctl init` or `vipctl join`. It has no effect on a member, or after `vipctl leave`.
#
# The cluster forms when all listed hosts are running with the same list and secret; `vipctl status` shows the missing
# ones. Hosts that start later join it, even if they are not listed. A host that lost its disk rejoins under its old name.
#cluster:
#  # The `listen` addresses of the initial hosts, or one DNS name that resolves to all of them.
#  members: [10.9.0.1, 10.9.0.2, 10.9.0.3]
#  # The number of addresses that the DNS name must resolve to. Required with a DNS name, and not allowed otherwise.
#  expect: 0
#  # A file with the output of `vipctl secret new`, the same on all hosts. Only the daemon's user should be able to read
#  # it. After `vipctl secret rotate` the file is outdated, and new hosts need a token.
#  # Default: the systemd credential vipd-secret (`LoadCredential=vipd-secret:PATH`).
#  secret_file: /etc/vipd/secret
#  # The initial specification, in the format of `vipctl apply`. It is applied once, when a majority of the listed hosts
#  # has joined. Default: none.
#  specification: /etc/vipd/vips.yaml

# The absolute paths of the directories from which scripts may run, including their subdirectories. The daemon runs no
# other script, whatever the specification says, and [] allows none. A script and all directories above it must belong
# to root and must not be writable by anyone else.
# /usr/share/vipd/attach also stands for /usr/local/share/vipd/attach, which the archive installs.
script_dirs: [/etc/vipd/scripts, /usr/share/vipd/attach]

# The user in /etc/passwd who runs checks and hooks. Switching users requires CAP_SETUID and CAP_SETGID. Avoid
# the daemon's own user, vipd, who can read the cluster secret and send commands.
# Default: vipd-script, which the package creates, or nobody if that user does not exist.
#script_user: vipd-script

# The systemd units that a group may name as its `service`. The daemon starts and stops no other unit, whatever the
# specification says. Listing a unit changes nothing until a group names it.
#services: [nginx.service]

# The daemon logs to standard error, which systemd forwards to the journal.
log:
  # The lowest level to log: debug, info, warn or error.
  level: info
  # text, or json for one object per line.
  format: text

# A read-only HTTP listener: /healthz and /holds/GROUP for load balancers, /metrics for Prometheus, and a status page. It
# runs in a separate, unprivileged process. Default: no listener.
#http:
#  # The address and port. Required.
#  listen: 127.0.0.1:7948
#  # The TLS certificate, as a PEM file that the daemon's user can read. Default: none, for plain HTTP.
#  certificate: /etc/vipd/http.pem
#  # The certificate's private key, as a PEM file that the daemon's user can read.
#  key: /etc/vipd/http.key
#  # The output of `vipctl hash-password`. The page and the metrics then require that password, with any user name.
#  # Without a password, they are served only if `listen` is a loopback address. /healthz and /holds/GROUP are always
#  # open. Default: none.
#  password: $2a$10$vUBGy/LnYUd6nGJZcM6mWuV6lRRTuU3MuaqfRWZUI/47K31T/fD4.

# Bonded interfaces. At startup, the daemon creates the missing bonds and updates those that it created earlier. It only
# monitors a bond that another tool created (NetworkManager, systemd-networkd, ifupdown, ip), unless you set
# `manage: true`. It also monitors unlisted bonds and team devices that carry virtual IPs. `vipctl bond plan` previews
# the changes, and `vipctl bond apply`, a reload or a restart applies them.
#
# The keys are the options of the bonding driver; see Documentation/networking/bonding.rst in the kernel. A key that the
# mode does not support is an error. Omitted keys have the driver's default, except that link monitoring is always on.
# Write durations as 100ms or 2s; a bare number is in the driver's unit. Default: no bonds.
#bonds:
#
# Example: two links to one or two switches. The switches need no configuration.
#
#  # The interface name, at most 15 characters. Required.
#- name: bond0
#  # The bonding mode. Default: active-backup
#  #   active-backup                        one link at a time; needs no switch support
#  #   802.3ad                              all links; needs an LACP group on the switch
#  #   balance-rr, balance-xor, broadcast   all links; needs a static link aggregation group on the switch
#  #   balance-tlb, balance-alb             sends on all links; alb also receives on all
#  mode: active-backup
#  # The member interfaces. A member's addresses and routes move to the bond. If a member appears only after the daemon
#  # has started, add it with `vipctl bond apply`. The long form is `{name: eth1, prio: 5}`: modes with an active member
#  # prefer the working member with the highest prio (default 0). A bond without members is only monitored.
#  members: [eth0, eth1]
#  # Whether to reconfigure a bond that another tool created. Default: false
#  manage: true
#  # The host's own addresses on the bond. Existing addresses are kept. Default: none
#  addresses: [192.168.1.10/24, 2001:db8::10/64]
#  # The IPv4 default gateway on the bond. Default: none
#  gateway: 192.168.1.1
#  # The IPv6 default gateway on the bond. Default: none
#  gateway6: 2001:db8::1
#  # The MTU, 68 to 65535. Default: unchanged; a new bond gets the MTU of the member in use, or else of its first
#  mtu: 1500
#  # How often the driver checks each member's carrier. Default: 100ms, unless arp_interval is set
#  miimon: 100ms
#  # Has no effect. The carrier state always comes from the network driver.
#  use_carrier: true
#  # How long a link must be up before it is used; a multiple of miimon. Default: 0
#  up_delay: 200ms
#  # How long a link must be down before it is disabled; a multiple of miimon. Default: 0
#  down_delay: 0
#  # The preferred active member. Default: none
#  primary: eth0
#  # When a recovered primary becomes active again: always, better (if it is faster), or failure (when the active member
#  # fails). Default: always
#  primary_reselect: failure
#  # How MAC addresses are assigned in active-backup mode: none (all members use the bond's), active (the bond uses the
#  # active member's), or follow (only the active member uses the bond's). Default: none, or active if the driver needs that
#  fail_over_mac: none
#  # How many gratuitous ARPs the driver sends for the bond's own address after a failover, 0 to 255. The daemon
#  # announces the virtual IPs itself. Default: 1
#  num_grat_arp: 3
#  # The delay between those announcements; a multiple of miimon, at most 300s. Default: 0
#  peer_notif_delay: 200ms
#  # How many IGMP membership reports are sent after a failover, 0 to 255. Default: 1
#  resend_igmp: 1
#  # Whether frames that arrive on inactive members are accepted. Default: false
#  all_slaves_active: false
#
# Example: ARP monitoring, for links whose carrier stays up when the network behind them fails.
#
#- name: bond1
#  mode: active-backup
#  members: [eth2, eth3]
#  # How often the targets are probed. It replaces miimon, and is not available in the modes 802.3ad, balance-tlb and
#  # balance-alb. Default: 0, which disables ARP monitoring
#  arp_interval: 200ms
#  # Up to 16 IPv4 addresses beyond the switch. Required with arp_interval.
#  arp_ip_targets: [10.0.0.1]
#  # Which members count as up only if they receive ARP traffic, rather than any traffic: none, active, backup, all,
#  # filter, filter_active or filter_backup. Default: all in active-backup mode, if the host has a permanent address in
#  # the subnet of a target, and otherwise none
#  arp_validate: all
#  # Whether any or all of the targets must reply. Requires arp_validate and active-backup mode. Default: any
#  arp_all_targets: any
#  # After how many intervals without a reply a link is down, 1 to 255. Default: 2
#  arp_missed_max: 2
#
# Example: link aggregation with LACP.
#
#- name: bond2
#  mode: 802.3ad
#  members: [eth4, eth5]
#  # How often the switch should send LACP packets: slow (30 s) or fast (1 s). Default: slow
#  lacp_rate: fast
#  # Whether the host initiates LACP (true) or only responds (false). Default: true
#  lacp_active: true
#  # How the active aggregator is selected: stable, bandwidth or count. Default: stable
#  ad_select: bandwidth
#  # The host's LACP system priority, 1 to 65535. Default: 65535
#  ad_actor_sys_prio: 65535
#  # The upper ten bits of the LACP port key, 0 to 1023. Default: 0
#  ad_user_port_key: 0
#  # The hash that distributes frames: layer2, layer2+3, layer3+4, encap2+3, encap3+4 or vlan+srcmac. It also applies to
#  # balance-xor, and to balance-tlb without tlb_dynamic_lb. Default: layer2
#  xmit_hash_policy: layer3+4
#  # With fewer usable members than this, the node holds no virtual IPs on the bond, in any mode. In 802.3ad mode the
#  # bond also loses its carrier. Default: 0, which has the same effect as 1
#  min_links: 1
#
# Examples of the remaining keys.
#
#- name: bond3
#  mode: balance-rr
#  members: [eth6, eth7]
#  # How many packets are sent on one member before the next is used, up to 65535. 0 chooses at random. Default: 1
#  packets_per_slave: 1
#- name: bond4
#  mode: balance-tlb
#  members: [eth8, eth9]
#  # Whether flows move to less loaded members, in the modes balance-tlb and balance-alb. Default: true
#  tlb_dynamic_lb: true
#  # How often learning packets are sent to the switch, in the modes balance-tlb and balance-alb. A bare number is in
#  # seconds. Default: 1s
#  lp_interval: 1s
