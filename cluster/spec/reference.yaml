# This example shows every key. Only a group's name, interface and addresses are required.
# `vipctl get` adds the key revision, with which `vipctl apply` detects changes that were made meanwhile.
# A specification can have up to 1,000 groups, 4,000 addresses, 128 checks, and 1,024 routes and rules.
# Its lists can have 100,000 elements in all, and the file 250,000 entries and 4 MiB.
# Quotes do not change a value's type, and a number with a leading zero is decimal. An invisible character needs an escape: "\u00a0".

# A group is a set of virtual IPs that always stay together on one node, the holder.
groups:
- name: web

  # --- Addresses ---

  # The interface for the addresses. If its name differs between hosts, give it a common alternative
  # name: `ip link property add dev ens18 altname eth0`.
  interface: eth0
  addresses:
  - 192.0.2.10/24
  - 2001:db8::10/64
  # The long form of an address accepts these options of `ip address add`:
  #   interface      an interface other than the group's
  #   label          an IPv4 label, such as eth1:web
  #   peer           the remote end of a point-to-point link
  #   broadcast      an address, or + for the last address of the subnet. Default: none
  #   scope          link, site, host or a number, for IPv4 only. Default: global
  #   noprefixroute  true suppresses the connected route
  #   preferred_lft  0 or forever. With 0, the default for IPv6, the host avoids the address as a
  #                  source. A gateway needs forever if dnsmasq advertises its IPv6 prefix
  - {address: 203.0.113.10/24, interface: eth1, label: "eth1:web"}
  # Whether vipd verifies that a new address is unused, and that other nodes can reach it on the
  # holder. Turn this off on networks that reply to all ARP requests or to none, as some clouds do.
  # If it is off for all groups on an interface, standbys send nothing there, and vipd cannot detect
  # a dead switch port. Default: true, or false with attach or routed
  probe: true
  # What the fence blocks on nodes that do not hold the group: all traffic of the addresses (all),
  # or only ARP and neighbour discovery (arp). LVS with direct routing and kube-proxy
  # require arp. Default: all
  guard: all
  # Whether to leave connections alone when the holder changes. By default vipd resets the TCP
  # connections that cannot continue, so that waiting clients reconnect at once, and deletes the
  # stale conntrack entries of UDP streams to the addresses. Default: false
  keep_connections: false

  # --- Placement ---

  # The priority of each node, up to 254. The highest is preferred, and 0 excludes a node.
  priorities: {n1: 150, n3: 0}
  # The priority of the nodes that are not listed in priorities, 1 to 254. Default: 100
  priority: 100
  # Whether a node with a higher priority takes the group from its holder. A holder whose prepare
  # script is running is never preempted. Default: true, or false with prepare, service or attach
  preempt: true
  # How long a node must have had the higher priority before it preempts, up to 1000s. Default: 0s
  preempt_delay: 10s
  # A node that loses the group twice within a minute is not preferred again until it has been
  # stable for this long, unless the holder's check fails. It is also how long a failed service
  # check or probe counts against a node, but at least 5s. Up to 1h; 0s disables it. Default: 1m
  damping: 1m
  # Only these nodes may hold the group. Default: all nodes
  nodes: [n1, n2, n3]
  # Only nodes with these labels in their node file may hold the group. Default: all nodes
  selector: {rack: a}
  # Affinity: groups with the same value always share a node. So do groups that have the same
  # link-local address, such as a router's fe80::1.
  together: front
  # Anti-affinity: groups with the same value use different nodes if possible, regardless of
  # priorities. With {set: resolvers, strict: true}, a group stays down rather than share a node.
  apart: resolvers
  # Whether the group moves to a node of equal priority that holds at least two fewer groups. This
  # requires preempt, and waits for preempt_delay. Default: false
  balance: true
  # The group's health checks, which are defined below. The long form overrides weight and reverse.
  checks:
  - nginx
  - {name: uplink, weight: 30}
  # What happens while an http, tcp, dns, process or unit check fails everywhere. With keep, the holder
  # goes on serving and status is critical. With release, no node serves, as with keepalived. Other
  # checks, and those with `about: role`, always release. Default: keep, or release with routed or
  # a vrrp section
  on_shared_failure: keep
  # How much a node's priority drops for each missing link of the addresses' bond, up to 253. By
  # default, a missing link costs 10 when a new holder is chosen, but never causes a move.
  link_weight: 20
  # What nodes without quorum do. With release, they serve nothing. With vrrp, they elect a holder
  # by VRRP, so the last host alive serves, but a network partition can cause split brain. Without
  # a vrrp section, the router ID is the last byte of the first address; no other router on the
  # network may use it. Default: release
  on_quorum_loss: vrrp

  # --- Routing ---

  # Whether the holder's routing daemon announces the addresses, so that the nodes can be in
  # different subnets. The addresses must be /32 or /128, and are added to lo by default. If the
  # holder loses its lease, its kernel blocks its BGP and BFD sessions. Default: false
  routed: false
  # Routes for the holder, in the syntax of `ip route add`. vipd supports via, dev, src, table,
  # metric, onlink and up to 8 next hops. If a route cannot be added, `vipctl status` reports it and
  # the node keeps the group. vipd never changes the routes and rules of other programs.
  routes:
  - default via 192.0.2.1 dev eth0 table 100 metric 50
  - 198.51.100.0/24 dev eth0 src 192.0.2.10
  - default table 100 nexthop via 192.0.2.1 weight 2 nexthop via 192.0.2.2
  # Policy routing rules for the holder, in the syntax of `ip rule add`. vipd supports from, to,
  # iif, fwmark, table and priority (1 to 32765).
  rules:
  - from 192.0.2.10 table 100 priority 500

  # --- Scripts ---
  # Each script is a path, or {path: ..., args: [a, b]}. It must be in one of the script_dirs of the
  # node file. When a script exceeds its timeout, vipd kills it and counts that as a failure.

  # Runs on a new holder before it serves the addresses. If the script fails, the next node in line
  # gets the group. The long form also accepts a timeout.
  prepare: /etc/vipd/scripts/promote
  # Runs on the old holder after it has stopped serving the addresses. In a planned move, the new holder
  # waits for it, whether or not it succeeds.
  release:
    path: /etc/vipd/scripts/demote
    # 1ms to 1h. Default: 30s
    timeout: 10s
  # After a lost lease, a crash or the deletion of the group, release runs late, with VIPD_LATE=1, and
  # another host may already hold the group. Skip that if the script changes shared state. Default: false
  skip_late_release: true
  # Scripts that run when the node's role changes. The addresses do not wait for them.
  notify:
    # The node serves the addresses.
    master: /etc/vipd/scripts/up
    # The node could take over.
    backup: /etc/vipd/scripts/down
    # An interface or a check has failed on the node. A lost lease or a drain runs backup instead.
    fault: /etc/vipd/scripts/down
    # The daemon is stopping, or the specification now excludes the node.
    stop: /etc/vipd/scripts/down
    # Runs for every change, with keepalived's arguments: INSTANCE, group, role and priority.
    any: /etc/vipd/scripts/notify
    # 1ms to 1h. Default: 30s
    timeout: 30s
  # Tells the surrounding network, typically a cloud, to route the addresses to the holder.
  attach:
    path: /usr/share/vipd/attach/aws
    # How long a move may take before another host tries. 1s to 1h. Default: 3m
    timeout: 5m

  # --- VRRP ---

  # Shares the addresses with VRRP routers outside the cluster, for example during a migration from
  # keepalived. The cluster's own nodes do not need this section.
  vrrp:
    # 1 to 255, the same as on the other routers.
    virtual_router_id: 51
    # 2 or 3. Default: 2, or 3 for IPv6
    version: 2
    # Whole seconds in version 2, and multiples of 10ms in version 3. Default: 1s
    advert_int: 1s
    # At most 8 bytes, for version 2 only.
    auth_pass: secret
    # The priority that the cluster advertises, 1 to 255. Default: the highest priority of its nodes
    priority: 120
    # Sends adverts to these addresses by unicast, and ignores adverts from others. If the list has
    # both external routers and some of the nodes, the unlisted nodes cannot hold the group.
    unicast_peers: [192.0.2.2]
    # The lowest TTL to accept from unicast peers. 255 rejects routed adverts. Default: no limit
    min_ttl: 255
    # Addresses to leave out of the adverts, which can carry only one address family.
    excluded: ["2001:db8::10"]
    # Whether the version 3 checksum for IPv4 follows RFC 9568 rather than keepalived's default.
    v3_checksum_as_v2: true
    # Whether a macvlan interface serves the addresses, with the MAC address 00:00:5e:00:01:XX. Use
    # this with peers that always do so, such as FRR and hardware routers. Default: false
    virtual_mac: true
    # The name of that interface, for firewall rules. It joins the VRF of the group's interface.
    # Default: vrrp.ID, or vrrp6.ID for IPv6, where ID is virtual_router_id
    virtual_mac_name: inside

# These keys need a quorum, and so rule out on_quorum_loss: vrrp.
- name: db
  interface: eth0
  addresses: [192.0.2.20/24]
  # A systemd unit that runs on the holder, and never on two hosts. Each host lists it under services
  # in its node file. It starts once the holder has the addresses, and the group moves if it fails.
  service: redis-server.service
  # With manual, a former holder may not hold the group again once another host has begun to take it,
  # until `vipctl readmit`. Use it if the service has data. Default: auto
  failback: manual
  prepare: /etc/vipd/scripts/promote
  # Makes prepare wait until the log names the new holder, so that VIPD_SERIAL is never 0. That takes
  # an election if the leader has failed too. Default: false
  wait_for_token: true

# Each node runs the health checks of the groups that it may hold. A check has a name and exactly
# one of the keys http, dns, tcp, process, unit, script, interface, bond, ping, arp and file.
checks:
- name: nginx
  # Succeeds if the URL responds with the expected status. The long form accepts:
  #   url          the URL
  #   host         the virtual host, for the Host header and TLS. Default: the host in the URL
  #   status       the expected status. Default: 200 to 399, or only 200 with `about: role` or reverse
  #   follow       true follows redirects
  #   insecure     true skips the verification of the server's certificate
  #   certificate  a PEM file with a client certificate and its key, readable by the user vipd
  http: http://127.0.0.1/health

  # The following keys apply to all kinds of checks.

  # 100ms to 1h. Default: 1s
  interval: 2s
  # A run that takes longer is aborted and counts as a failure. 10ms to 1h. Default: the interval
  timeout: 1s
  # How many consecutive failures make the check fail, up to 1000. One per interval counts. Default: 1
  fall: 2
  # How many consecutive successes make it recover, up to 1000. Default: 1
  rise: 1
  # The effect on the node's priority, from -254 to 254, as in keepalived. A negative weight applies
  # while the check fails, and a positive one while it succeeds. With 0, a node on which the check
  # fails cannot hold the group. Default: 0
  weight: -20
  # Negates the weight. With weight 0, it excludes nodes on which the check succeeds. Default: false
  reverse: false
  # Whether the check counts as failing until its first result. Default: false
  init_fail: true
  # What a failure means. Default: outside for ping and arp, service for a check without a weight
  # that connects to an address of its group, otherwise host
  #   host     the node is unhealthy; see on_shared_failure
  #   service  the service is down. The check counts only on the holder, and takes no weight
  #   role     the node is healthy, but lacks a role such as database primary. No response is a fault
  #   outside  something like the gateway may be down; ignored if the check fails on all nodes
  about: host

# A service check starts when the node serves the group. If it fails, the group moves to another
# node if there is one. If it connects to an address of the group, the other hosts run it too, as
# clients; status shows their result, which moves nothing.
- name: site
  http: http://192.0.2.10/
  about: service
  # How long the service may take to pass the check for the first time, up to 1h. Default: 10s
  start_period: 30s

# Succeeds if a name server returns a record. `dns: example.org` asks 127.0.0.1 for an A record.
# The other types are AAAA, CNAME, MX, NS, PTR, SOA, SRV and TXT.
- {name: resolver, dns: {name: example.org, server: "127.0.0.1:53", type: AAAA}}
# Succeeds if the port accepts a connection.
- {name: port, tcp: "127.0.0.1:443"}
# Succeeds if a process of this name is running. In the long form, quorum and quorum_max bound the
# number of processes, and full_command matches the whole command line:
# {name: nginx, quorum: 1, quorum_max: 9, full_command: true}
- {name: daemon, process: nginx}
# Succeeds if a systemd unit is active, or has been restarting for less than 10 s.
- {name: proxy, unit: nginx.service}
# Succeeds if the script exits with 0. The long form is {path: ..., args: [a, b]}.
- {name: custom, script: /etc/vipd/scripts/check}
# Succeeds if the interface is up and has a carrier.
- {name: uplink, interface: eth1}
# Succeeds if all links of the bond are usable. {name: bond0, links: 2} requires only two.
- {name: cables, bond: bond0}
# Succeeds if the address replies to a ping. The long form sends up to count requests (1 to 20) and
# sets how many replies are required: {address: ..., interface: eth0, count: 3, answers: 1}
- {name: gateway, ping: 192.0.2.1}
# Succeeds if the address replies to ARP or neighbour discovery. The interface needs no address.
- {name: router, arp: {address: 192.0.2.1, interface: eth0}}
# Multiplies the number in the file by the weight (default 1), and adds the result to the node's
# priority. If the result is -254 or less, the node cannot hold the group. With weight 0, any number
# other than 0 has that effect. A missing or empty file counts as 0, but not while it is being written.
# One that is unreadable or has no number counts as 0 too, and status warns of that. fall delays a
# change from 0, and rise one back to 0.
- {name: maintenance, file: /run/maintenance}
