# This specification sets every key, and also has groups and checks that leave each one to its default. `make keep` saves it
# with its meaning and its signature.
revision: 7
groups:
- name: every
  interface: eth0
  addresses:
  - 192.0.2.10/24
  - 2001:db8::10/64
  - {address: 203.0.113.10/24, interface: eth1, label: "eth1:web", broadcast: +, scope: link, noprefixroute: true, preferred_lft: 0}
  - {address: 198.51.100.10/32, peer: 198.51.100.11}
  - {address: "2001:db8::11/64", preferred_lft: forever}
  probe: false
  guard: arp
  keep_connections: true
  on_shared_failure: release
  priorities: {n1: 150, n3: 0}
  priority: 90
  preempt: true
  preempt_delay: 10s
  damping: 0s
  nodes: [n1, n2, n3]
  selector: {rack: a}
  together: front
  apart: {set: resolvers, strict: true}
  balance: true
  checks: [http, site, {name: interface, weight: 30, reverse: true}]
  link_weight: 20
  routes:
  - default via 192.0.2.1 dev eth0 table 100 metric 50 onlink
  - 198.51.100.0/24 dev eth0 src 192.0.2.10
  - default table 101 nexthop via 192.0.2.1 weight 2 nexthop via 192.0.2.2
  rules:
  - from 192.0.2.10 to 198.51.100.0/24 iif eth0 fwmark 7 table 100 priority 500
  prepare: {path: /etc/vipd/scripts/role, args: [promote, "<a & b>"], timeout: 5s}
  release: {path: /etc/vipd/scripts/role, args: [demote], timeout: 6s}
  wait_for_token: true
  skip_late_release: true
  service: nginx.service
  failback: manual
  notify:
    master: {path: /etc/vipd/scripts/notify, args: [master]}
    backup: {path: /etc/vipd/scripts/notify, args: [backup]}
    fault: {path: /etc/vipd/scripts/notify, args: [fault]}
    stop: {path: /etc/vipd/scripts/notify, args: [stop]}
    any: {path: /etc/vipd/scripts/notify, args: [any]}
    timeout: 7s
- {name: plain, interface: eth0, addresses: [192.0.2.11/24]}
- name: hooks
  interface: eth0
  addresses: [192.0.2.12/24]
  apart: mail
  prepare: /etc/vipd/scripts/promote
  release: /etc/vipd/scripts/demote
  notify: {master: /etc/vipd/scripts/up}
- {name: service, interface: eth0, addresses: [192.0.2.19/24], service: haproxy}
- {name: cloud, interface: eth0, addresses: [192.0.2.13/24], attach: {path: /usr/share/vipd/attach/aws, args: [eu], timeout: 5m}}
- {name: routed, addresses: [192.0.2.14/32], routed: true}
- {name: fallback, interface: eth0, addresses: [192.0.2.15/24], on_quorum_loss: vrrp}
- {name: vrrp, interface: eth0, addresses: [192.0.2.16/24], vrrp: {virtual_router_id: 50}}
- name: vrrp2
  interface: eth0
  addresses: [192.0.2.17/24, "2001:db8::17/64"]
  vrrp:
    virtual_router_id: 51
    version: 2
    advert_int: 2s
    auth_pass: secret
    priority: 120
    unicast_peers: [192.0.2.2]
    min_ttl: 255
    excluded: ["2001:db8::17"]
- name: vrrp3
  interface: eth0
  addresses: [192.0.2.18/24]
  vrrp: {virtual_router_id: 52, version: 3, advert_int: 100ms, v3_checksum_as_v2: true, virtual_mac: true, virtual_mac_name: inside}
checks:
- name: http
  http: {url: "https://127.0.0.1/health?a=1&b=2", host: example.org, status: 204, follow: true, insecure: true, certificate: /etc/vipd/client.pem}
  interval: 2s
  timeout: 1s
  fall: 2
  rise: 3
  weight: -20
  reverse: true
  init_fail: true
- {name: site, http: "http://192.0.2.10/", about: service, start_period: 30s}
- {name: dns, dns: {name: example.org, server: "127.0.0.1:5353", type: AAAA}}
- {name: dns-short, dns: example.org}
- {name: tcp, tcp: "127.0.0.1:443", about: outside}
- {name: process, process: {name: "nginx -g", quorum: 2, quorum_max: 9, full_command: true}}
- {name: process-short, process: nginx}
- {name: unit, unit: data.mount}
- {name: script, script: {path: /etc/vipd/scripts/check, args: [a, b]}, about: role}
- {name: script-short, script: /etc/vipd/scripts/check}
- {name: interface, interface: eth1}
- {name: bond, bond: {name: bond0, links: 2}}
- {name: bond-short, bond: bond0}
- {name: ping, ping: {address: 192.0.2.1, interface: eth0, count: 5, answers: 2}, about: host}
- {name: ping-short, ping: 192.0.2.1}
- {name: arp, arp: {address: 192.0.2.1, interface: eth0}}
- {name: file, file: /run/maintenance}
