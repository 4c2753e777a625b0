groups:
- name: web
  interface: eth0               # may be an alternative name: `ip link property add dev ens18 altname eth0`
  addresses: [192.0.2.10/24, 2001:db8::10/64]
                                # Long form: {address: 192.0.2.10/24, interface: eth1, label: eth1:web}. It also takes:
                                #   peer: ADDRESS        the remote end of a point-to-point link
                                #   broadcast: ADDRESS   or + for the subnet's last address (default: none)
                                #   scope: link          or site, host or a number; IPv4 only (default global)
                                #   noprefixroute: true  do not add a connected route
                                #   preferred_lft: 0     avoid as a source address (default for IPv6), or forever. An IPv6
                                #                        gateway needs forever if dnsmasq is to advertise its prefix
  priority: 100                 # for nodes that are not in priorities (default 100)
  priorities: {n1: 150, n3: 0}  # the highest priority is preferred; a node with 0 never holds the group
  preempt: true                 # a node with a higher priority takes the group over (default true)
  preempt_delay: 10s            # how long its priority must have been higher (default 0s)
  together: front               # affinity: groups with the same value always share a node. So do groups that share a
                                # link-local address, such as a router's fe80::1
  apart: resolvers              # anti-affinity: groups with the same value use different nodes if possible, regardless
                                # of priorities. With {set: resolvers, strict: true}, a group stays down rather than
                                # share a node
  nodes: [n1, n2, n3]           # only these nodes may hold the group (default: all)
  selector: {rack: a}           # only nodes with these labels in their node file may hold the group
  balance: true                 # move to a node of equal priority that holds at least two fewer groups. Requires
                                # preempt, and waits for preempt_delay (default false)
  damping: 1m                   # a node that loses the group twice within a minute is not preferred until it has been
                                # stable this long. It still replaces a holder whose check fails. 0s disables damping
                                # (default 1m)
  checks:                       # health checks, defined below
  - nginx
  - {name: uplink, weight: 30}  # a group can override a check's weight and reverse
  link_weight: 20               # subtracted from the priority for each missing link of a bond that carries the addresses.
                                # By default 10 is subtracted when a new holder is chosen, but the holder is not preempted
  on_quorum_loss: vrrp          # release (default): nodes without quorum serve nothing. vrrp: they elect a holder by
                                # VRRP, so a network partition can cause split brain. Do not run keepalived with the same
                                # router ID on the nodes
  guard: arp                    # what the fence blocks on nodes that do not hold the group. all (default): all traffic of
                                # the addresses. arp: only ARP and neighbour discovery, as LVS with direct routing and
                                # kube-proxy in ipvs mode require
  routed: false                 # true: the holder's routing daemon announces the addresses, so nodes may be in different
                                # subnets. Addresses must be /32 or /128, and are on lo by default. If the holder loses its
                                # lease, the kernel blocks its BGP and BFD sessions
  probe: true                   # check that no other host uses a new address before serving it, and let other nodes verify
                                # that it is reachable. Turn it off on networks that reply to all ARP requests or to none,
                                # as some clouds do (default true; false with attach or routed). If it is off for all groups
                                # of an interface, standbys send nothing there, and a dead switch port goes unnoticed
  vrrp:                         # only needed to share the addresses with VRRP routers outside the cluster
    virtual_router_id: 51       # 1 to 255; must match the peers
    version: 2                  # 2 or 3 (default 2, or 3 for IPv6)
    advert_int: 1s              # whole seconds in version 2, multiples of 10ms in version 3 (default 1s)
    auth_pass: secret           # version 2 only; at most 8 bytes
    priority: 120               # the priority that the cluster advertises (default: the highest of its nodes)
    unicast_peers: [192.0.2.2]  # use unicast, and ignore adverts from other addresses. If the list has both external hosts
                                # and some of the nodes, the unlisted nodes cannot hold the group
    min_ttl: 255                # lowest TTL accepted from unicast peers; 255 rejects routed adverts (default: any)
    excluded: ["2001:db8::10"]  # addresses to leave out of adverts, which carry only one address family
    v3_checksum_as_v2: true     # compute the version 3 checksum for IPv4 as in RFC 9568, not as keepalived does by default
    virtual_mac: true           # serve the addresses from the MAC address 00:00:5e:00:01:XX, on a macvlan interface. Use it
                                # with peers that always do, such as FRR and hardware routers (default false)
    virtual_mac_name: inside    # the name of that interface, for firewall rules that refer to it (default vrrp.51, or
                                # vrrp6.51 for IPv6). The interface joins the VRF of the group's interface
  routes:                       # installed on the holder, in the syntax of `ip route add`
  - default via 192.0.2.1 dev eth0 table 100 metric 50  # supported: via, dev, src, table, metric, onlink
  - 198.51.100.0/24 dev eth0 src 192.0.2.10
  - default table 100 nexthop via 192.0.2.1 weight 2 nexthop via 192.0.2.2  # up to 8 next hops
  rules:                        # policy routing rules, in the syntax of `ip rule add`
  - from 192.0.2.10 table 100 priority 500  # supported: from, to, iif, fwmark, table, priority (1 to 32765)
  notify:                       # scripts for role changes. Each is a path, or {path: ..., args: [a, b]}
    master: /etc/vipd/scripts/up     # the node serves the addresses
    backup: /etc/vipd/scripts/down   # the node could take over
    fault: /etc/vipd/scripts/down    # the node cannot take over: an interface or check fails, it has no lease, or it is drained
    stop: /etc/vipd/scripts/down     # the daemon is stopping, or the specification now excludes the node
    any: /etc/vipd/scripts/notify    # every change, with keepalived's arguments: INSTANCE, group, role, priority
    timeout: 30s                # after this, a script and its children are killed; 1ms to 1h (default 30s)
  attach: /usr/share/vipd/attach/aws   # tells the surrounding network, typically a cloud, to send the addresses to the
                                # holder. A path, or {path: ..., args: [a, b]}
  prepare: /etc/vipd/scripts/promote   # must succeed on a new holder before it serves the addresses. If it fails, the next
                                # node in line gets the group. A path, or {path: ..., args: [a, b], timeout: 30s}
  release:                      # runs on the old holder in a planned move, after it has stopped serving the addresses
    path: /etc/vipd/scripts/demote   # and before the new holder prepares. The move continues if it fails
    timeout: 10s                # 1ms to 1h (default 30s); then the script is killed and counts as failed
  keep_connections: false       # by default, the old holder resets the TCP connections that terminate on the addresses
                                # before a planned move, so that clients reconnect at once. true: leave them alone

checks:                         # each node runs the checks of the groups that it may hold
- name: nginx
  process: nginx                # Long form: {name: nginx, quorum: 1, quorum_max: 9, full_command: true}. quorum and
                                # quorum_max bound the number of processes; full_command matches the whole command line
  interval: 2s                  # 100ms to 1h (default 1s)
  timeout: 1s                   # a longer run is aborted and counts as a failure (default: the interval)
  rise: 1                       # consecutive successes before the check recovers (default 1)
  fall: 2                       # consecutive failures before the check fails (default 1)
  weight: -20                   # -254 to 254, as in keepalived. Negative: added to the priority while the check fails.
                                # Positive: added while it succeeds. 0 (default): a failing node cannot hold the group
  reverse: true                 # negate the weight. With weight 0, exclude nodes on which the check succeeds (default false)
  about: host                   # what a failure means. host: the node is unhealthy. role: another node has a role, such as
                                # database primary. outside: something like the gateway is down, which is ignored if the
                                # check fails on all nodes (default host; outside for ping and arp)
  init_fail: true               # count as failing until the first result (default false)
- {name: port, tcp: "127.0.0.1:443"}
- {name: page, http: "http://127.0.0.1/health"}
                                # Long form: {url: ..., status: 200, insecure: true, follow: true, certificate: PATH}.
                                # insecure skips TLS verification, and follow follows redirects. certificate is a PEM file
                                # with a client certificate and key, which the user vipd must be able to read
- {name: own, script: /etc/vipd/scripts/own}     # or {path: ..., args: [a, b]}. Exit status 0 means success. The script must
                                                 # be in one of the node's script_dirs
- {name: uplink, interface: eth1}                # the interface is up and has a carrier
- {name: cables, bond: bond0}                    # all links are usable, or at least some: {name: bond0, links: 2}
- {name: gateway, ping: 192.0.2.1}               # or {address: ..., interface: eth0, count: 3, answers: 1}: send up to count
                                                 # requests (1 to 20), and require that many answers
- {name: router, arp: {address: 192.0.2.1, interface: eth0}}  # ARP or neighbour discovery; eth0 needs no address
- {name: maintenance, file: /run/maintenance}    # the number in the file, times the weight (default 1), is added to the
                                                 # priority. At -254 or less, the node cannot hold the group
