groups:
- name: web
  interface: eth0               # where a host calls it ens18: `ip link property add dev ens18 altname eth0`
  addresses: [192.0.2.10/24, 2001:db8::10/64]   # or {address: 192.0.2.10/24, interface: eth1, label: eth1:web}: on
                                # another interface than the group's, with a label for ifconfig. Also, as for ip(8):
                                # peer: ADDRESS of a point-to-point link; broadcast: ADDRESS, or + for the last one
                                # of the network (default none); scope: site, link, host or a number (IPv4; default
                                # global); noprefixroute: true, no connected route; preferred_lft: 0, not chosen as
                                # a source by the host (default for IPv6), or forever (default for IPv4)
  priority: 100                 # of nodes that are not listed below (default 100)
  priorities: {n1: 150, n3: 0}  # higher is preferred, 0 never holds the group
  preempt: true                 # whether a node of higher priority takes over (default true)
  preempt_delay: 10s            # how long that node must have the higher priority first
  together: front               # groups with the same value are on one node, all or none; so are groups that share a
                                # link-local address, as fe80::1 of a router on each of its networks
  apart: resolvers              # groups with the same value are on different nodes while there are enough,
                                # regardless of priorities. {set: resolvers, strict: true}: if no node is left for
                                # a group, it has no holder
  nodes: [n1, n2, n3]           # the only nodes that may hold it (default: any)
  selector: {rack: a}           # labels that a node must have in its node file to hold the group (default: none)
  balance: true                 # whether the group moves to a node of equal priority that holds at least two
                                # groups less, as after that node's return; by preempt and preempt_delay
                                # (default false: equal nodes take nothing from each other)
  damping: 1m                   # how long a node that lost the group twice within a minute, by its checks or its
                                # lease, has to be stable before it is preferred again; 0s: not at all
                                # (default 1m)
  checks:                       # names of checks that are defined below
  - nginx
  - {name: uplink, weight: 30}  # overrides the weight of the check; reverse also works
  link_weight: 20               # what a node's priority loses for each link that is missing of the bonds below
                                # the addresses; 0: nothing while any link works. Not stated: 10 where a
                                # holder has to be found, and no reason to move the group from one that has it
  on_quorum_loss: vrrp          # what nodes without a majority do: elect a holder among those they reach, by
                                # VRRP. Then two parts of the cluster may each have one (default release: they
                                # hold nothing). Do not run keepalived with this router id on the nodes.
  guard: arp                    # nodes that do not hold the group must not use its addresses, even if another program
                                # adds them (default all). With arp, vipd only blocks ARP and neighbour discovery
                                # there, not other packets: for real servers behind LVS with direct
                                # routing, and kube-proxy in ipvs mode
  routed: false                 # true: routers learn from the holder's routing daemon where the addresses are, so the nodes may
                                # be in different networks. The addresses are /32 or /128, by default on lo. The kernel ends
                                # BGP and BFD of a node that has them without a lease
  probe: true                   # whether the network is asked (default true): before an address is held that is new to
                                # the cluster, or that nobody held while all nodes were off, whether another host has
                                # it; and afterwards by other nodes, whether clients reach it. false: for networks that
                                # answer for every address, or for none, as some clouds do
                                # (default false for a group with attach)
  vrrp:                         # only for sharing the addresses with VRRP routers outside the cluster
    virtual_router_id: 51       # 1 to 255, the same as that of the peers
    version: 2                  # 2 or 3 (default 2; 3 for IPv6)
    advert_int: 1s              # whole seconds in version 2, multiples of 10ms in version 3 (default 1s)
    auth_pass: secret           # version 2 only, at most 8 bytes
    priority: 120               # in the cluster's adverts (default: that of its best node)
    unicast_peers: [192.0.2.2]  # instead of multicast; adverts from other addresses are ignored. If it has some of the
                                # nodes and other hosts, the missing nodes cannot hold the group
    min_ttl: 255                # the lowest accepted TTL of adverts: 255 for peers on the same link that use it,
                                # as keepalived does over IPv4 (default: any)
    excluded: ["2001:db8::10"]  # addresses that adverts omit, because they can only contain one address family
    v3_checksum_as_v2: true     # RFC 9568's form of version 3's checksum over IPv4, instead of keepalived's
    virtual_mac: true           # the addresses have the MAC address 00:00:5e:00:01:XX of the protocol, which stays
                                # the same wherever they are, on an interface vrrp.51 (default false). For peers that
                                # always use it, such as FRR and hardware routers
    virtual_mac_name: inside    # the name of that interface, for firewall rules that refer to it (default vrrp.51, or
                                # vrrp6.51 for IPv6). The interface joins the VRF of the group's interface
  routes:                       # added on the node that has the addresses, in the syntax of `ip route add`:
  - default via 192.0.2.1 dev eth0 table 100 metric 50  # PREFIX or default; via, dev, src, table (default main),
  - 198.51.100.0/24 dev eth0 src 192.0.2.10           # metric, onlink
  - default table 100 nexthop via 192.0.2.1 weight 2 nexthop via 192.0.2.2  # up to 8: via, dev, weight, onlink
  rules:                        # policy routing rules, in the syntax of `ip rule add`: from, to, iif, fwmark, table;
  - from 192.0.2.10 table 100 priority 500  # priority, 1 to 32765
  notify:                       # scripts that a node runs when its role for the group changes:
    master: /etc/vipd/scripts/up     # it has the addresses. A path, or {path: ..., args: [a, b]}
    backup: /etc/vipd/scripts/down   # it does not, but could take over
    fault: /etc/vipd/scripts/down    # it could not, because of an interface, a check or the kernel, or because it has no
                                     # lease, or is drained
    stop: /etc/vipd/scripts/down     # its daemon stops, or it may no longer hold the group
    any: /etc/vipd/scripts/notify    # for each role; its arguments are INSTANCE, group, role in capitals and priority
    timeout: 30s                # of each script, 1ms to 1h (default 30s); then it is ended with its child processes
  attach: /usr/share/vipd/attach/aws   # a script that has the network around the hosts, such as that of a cloud, send the
                                # addresses to the node that has them: a path, or {path: ..., args: [a, b]}
  prepare: /etc/vipd/scripts/promote   # must succeed on a new holder before it serves the addresses. If it fails, the next
                                # node in line gets the group. A path, or {path: ..., args: [a, b], timeout: 30s}
  release:                      # runs on the old holder in a planned move, after it has stopped serving the addresses
    path: /etc/vipd/scripts/demote   # and before the new holder prepares. The move continues if it fails
    timeout: 10s                # 1ms to 1h (default 30s); then the script is killed and counts as failed
  keep_connections: false       # by default, the old holder resets the TCP connections that terminate on the addresses
                                # before a planned move, so that clients reconnect at once. true: leave them alone

checks:                         # each node runs the checks of the groups that it may hold
- name: nginx
  process: nginx                # or {name: nginx, quorum: 1, quorum_max: 9, full_command: true}: so many at least and
                                # at most (defaults 1, no limit); the whole command line instead of the name
  interval: 2s                  # 100ms to 1h (default 1s)
  timeout: 1s                   # a longer run is ended and counts as a failure (default: the interval)
  rise: 1                       # consecutive successes that end a failure (default 1)
  fall: 2                       # consecutive failures until the check fails (default 1)
  weight: -20                   # -254 to 254. Negative: subtracted from the priority while it fails;
                                # positive: added while it succeeds; 0: a node on which it fails cannot hold the
                                # group (default 0)
  reverse: true                 # the weight with the other sign; with 0, a node on which it does not fail cannot
                                # hold the group (default false). keepalived's
  about: host                   # what to blame when it fails. host: the node that runs it. role: nothing, since one node has
                                # what the check looks for, and the others are well, like a database's primary and its
                                # replicas. outside: something like the gateway; if it fails on all nodes, that keeps none
                                # of them from holding the group (default host; of ping and arp, outside)
  init_fail: true               # it counts as failing until its first result (default false: nothing changes until then)
- {name: port, tcp: "127.0.0.1:443"}
- {name: page, http: "http://127.0.0.1/health"}  # or {url: ..., status: 200, insecure: true, follow: true}: the
                                # status that is wanted, certificates not verified, redirects followed. certificate:
                                # /etc/vipd/check.pem is a file on each node with the certificate and the key by which the
                                # service knows it; the user vipd has to be able to read it
- {name: own, script: /etc/vipd/scripts/own}     # exit status 0 is well; or {path: ..., args: [a, b]}. Each node's
                                # script_dirs say from where scripts run
- {name: uplink, interface: eth1}                # up and running
- {name: cables, bond: bond0}                    # all its links can be used; or {name: bond0, links: 2}: so many
- {name: gateway, ping: 192.0.2.1}               # or {address: ..., interface: eth0, count: 3, answers: 1}: of so many
                                # requests at most, 1 to 20, so many have to be answered (defaults 3 and 1)
- {name: router, arp: {address: 192.0.2.1, interface: eth0}}  # answers ARP there, or IPv6's neighbour discovery;
                                # that interface needs no address
- {name: maintenance, file: /run/maintenance}    # the number in it times the weight (default 1) is added to the
                                # priority; -254 or less: the node cannot hold the group
