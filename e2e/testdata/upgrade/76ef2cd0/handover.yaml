# The keys that make a node run a VRRP router, and so rule out a restart-hold. See restart_hold.yaml for what the test changes.
groups:
- name: web
  interface: eth0
  addresses: [10.9.0.50/24]
  on_quorum_loss: vrrp
  together: all
  preempt_delay: 10s
  notify: {any: SCRIPTS/succeed}
  checks: [tcp]
- name: vrrp2
  interface: eth0
  addresses: [10.9.0.52/24, "fd09::52:1/64"]
  together: all
  preempt_delay: 10s
  vrrp:
    virtual_router_id: 52
    auth_pass: secret
    priority: 120
    unicast_peers: [10.9.0.3]
    min_ttl: 255
    excluded: ["fd09::52:1"]
- name: vrrp3
  interface: eth0
  addresses: [10.9.0.53/24]
  together: all
  preempt_delay: 10s
  vrrp: {virtual_router_id: 53, version: 3, advert_int: 100ms, v3_checksum_as_v2: true, virtual_mac: true, virtual_mac_name: inside}
checks:
- {name: tcp, tcp: "127.0.0.1:8080", fall: 3}
