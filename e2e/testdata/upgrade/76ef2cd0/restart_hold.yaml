# Every key that permits a restart-hold. The test replaces SCRIPTS with a directory, and serves the ports 8080 and 8081.
# It changes the value of preempt_delay.
groups:
- name: web
  interface: eth0
  addresses:
  - 10.9.0.50/24
  - fd09::50:1/64
  - {address: 10.10.0.50/24, interface: eth1, label: "eth1:web", broadcast: +, noprefixroute: true, preferred_lft: 0}
  keep_connections: true
  priorities: {node1: 150}
  priority: 90
  preempt: true
  preempt_delay: 10s
  damping: 30s
  nodes: [node1, node2]
  selector: {rack: a}
  together: front
  checks: [http, site, tcp, process, script, ping, arp, file, {name: uplink, weight: 30}]
  link_weight: 20
  routes:
  - default via 10.9.0.254 dev eth0 table 100 metric 50
  rules:
  - from 10.9.0.50 to 192.0.2.0/24 table 100 priority 500
  prepare: {path: SCRIPTS/succeed, args: [prepare], timeout: 20s}
  release: {path: SCRIPTS/succeed, args: [release], timeout: 21s}
  notify:
    master: {path: SCRIPTS/succeed, args: [master]}
    backup: {path: SCRIPTS/succeed, args: [backup]}
    fault: {path: SCRIPTS/succeed, args: [fault]}
    stop: {path: SCRIPTS/succeed, args: [stop]}
    any: {path: SCRIPTS/succeed, args: [any]}
    timeout: 22s
- name: tunnel
  interface: eth1
  addresses: [{address: 10.10.0.51/32, peer: 198.51.100.11, scope: link}]
  probe: false
  guard: arp
  apart: {set: tunnels, strict: true}
  balance: true
  # The lab has no name server, bond, client certificate or such process. These checks therefore fail, which reverse asks for.
  checks: [dns, https, absent, {name: bond, reverse: true}]
- {name: cloud, interface: eth0, addresses: [10.9.0.51/24], attach: {path: SCRIPTS/succeed, args: [cloud]}}
- {name: routed, addresses: [203.0.113.10/32], routed: true}
checks:
- name: http
  http: {url: "http://127.0.0.1:8081/", status: 204, follow: true}
  interval: 2s
  timeout: 1500ms
  fall: 3
  rise: 2
  weight: -20
- {name: https, http: {url: "https://127.0.0.1:8443/", insecure: true, certificate: SCRIPTS/client.pem}, reverse: true, init_fail: true}
- {name: site, tcp: "10.9.0.50:8080", about: service, start_period: 30s, fall: 3}
- {name: dns, dns: {name: example.org, server: "127.0.0.1:5353", type: AAAA}, reverse: true}
- {name: tcp, tcp: "127.0.0.1:8080", fall: 3}
- {name: process, process: vipd}
- {name: absent, process: {name: "no such command", quorum: 2, quorum_max: 9, full_command: true}, reverse: true}
- {name: script, script: {path: SCRIPTS/succeed, args: [check]}, fall: 3}
- {name: uplink, interface: eth1}
- {name: bond, bond: {name: bond0, links: 2}}
- {name: ping, ping: {address: 10.9.0.3, interface: eth0, count: 5, answers: 2}, fall: 3}
- {name: arp, arp: {address: 10.9.0.3, interface: eth0}, fall: 3}
- {name: file, file: SCRIPTS/zero}
