# An example specification. Apply it on any host with `vipctl apply -f FILE`; `man vipd-spec` lists all keys.
groups:
- name: web
  interface: eth0
  addresses: [192.0.2.10/24, "2001:db8::10/64"]
  priorities: {node1: 110, node2: 100, node3: 90}
  checks:
  - nginx

checks:
- name: nginx
  process: nginx
  interval: 2s
  fall: 2
  weight: -20
