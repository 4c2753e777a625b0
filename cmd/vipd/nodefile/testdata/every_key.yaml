# These node files together set every key, and the first leaves each one to its default. `make keep` saves them with their
# meaning.
---
node: n1
listen: 192.0.2.1
advertise: nas.example.net:17956
gossip_port: 8956
cluster_port: 8957
data_dir: /srv/vipd
socket: /run/other/vipd.sock
socket_owner: root
socket_group: adm
socket_mode: "0600"
command_group: vipadmin
labels: {rack: a}
fence: none
realtime: false
script_dirs: [/opt/scripts]
script_user: nobody
services: [nginx.service, haproxy]
log: {level: debug, format: json}
http:
  listen: 192.0.2.1:7948
  certificate: /etc/vipd/http.pem
  key: /etc/vipd/http.key
  password: $2a$10$vUBGy/LnYUd6nGJZcM6mWuV6lRRTuU3MuaqfRWZUI/47K31T/fD4.
cluster: {members: [vipd.example.net], expect: 3, secret_file: /etc/vipd/secret, specification: /etc/vipd/vips.yaml}
bonds:
- name: bond0
  mode: active-backup
  members: [{name: eth0, prio: 5}, eth1]
  manage: true
  addresses: [192.0.2.1/24, "2001:db8::10/64"]
  gateway: 192.0.2.254
  gateway6: 2001:db8::1
  mtu: 9000
  miimon: 100ms
  use_carrier: true
  up_delay: 200ms
  down_delay: 300
  primary: eth0
  primary_reselect: failure
  fail_over_mac: follow
  num_grat_arp: 3
  peer_notif_delay: 400ms
  resend_igmp: 2
  all_slaves_active: true
- {name: bond1, members: [eth2, eth3], arp_interval: 200ms, arp_ip_targets: [10.0.0.1], arp_validate: all, arp_all_targets: all, arp_missed_max: 3}
- name: bond2
  mode: 802.3ad
  members: [eth4, eth5]
  lacp_rate: fast
  lacp_active: false
  ad_select: bandwidth
  ad_actor_sys_prio: 100
  ad_user_port_key: 7
  xmit_hash_policy: layer3+4
  min_links: 2
- {name: bond3, mode: balance-rr, members: [eth6, eth7], packets_per_slave: 2}
- {name: bond4, mode: balance-tlb, members: [eth8, eth9], tlb_dynamic_lb: false, lp_interval: 2s}
---
witness: true
---
cluster: {members: [192.0.2.1, 192.0.2.2, 192.0.2.3]}
