# Prometheus alerts for vipd. Scrape all nodes of a cluster in one job, and use a separate job for each cluster.
# Each alert that is based on vipd_condition has an entry under its code in docs/troubleshooting.md.
groups:
- name: vipd
  rules:
  # A job belongs to vipd if its name starts with "vipd", or if it has delivered vipd's metrics in the last week.
  - alert: VipdClusterDown
    expr: |
      max by (job) (up) == 0
      and on (job) (up{job=~"vipd.*"} or last_over_time(vipd_build_info[7d]))
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "No vipd node of {{ $labels.job }} can be scraped"
      description: "If the daemons are down, no virtual IP is served. Check `systemctl status vipd` on the hosts."
  - alert: VipdNoQuorum
    expr: max by (job) (vipd_lease_held) == 0
    for: 15s
    labels: {severity: critical}
    annotations:
      summary: "No node of {{ $labels.job }} has a quorum"
      description: "Only groups with `on_quorum_loss: vrrp` are served. `vipctl status` on any node shows which voters are missing."
  - alert: VipdSplitBrain
    expr: sum by (job, group) (vipd_group_active) > 1
    for: 1m # Scrapes are not simultaneous, so a normal move can look like this once.
    labels: {severity: critical}
    annotations:
      summary: "Two hosts hold the group {{ $labels.group }}"
      description: "Compare the cluster IDs in `vipctl status` on both hosts. Separate clusters need separate jobs."
  - alert: VipdGroupNotServed
    expr: max by (job, group) (vipd_group_state{state=~"down|unreachable|degraded"})
    for: 30s # The group may be moving to a better node.
    labels: {severity: critical}
    annotations:
      summary: "The group {{ $labels.group }} is down, unreachable or failing its health check"
      description: "`vipctl why {{ $labels.group }}` shows the cause."
  - alert: VipdGroupUnknown
    expr: |
      max by (job, group) (vipd_group_state{state="unknown"})
      unless max by (job, group) (vipd_group_state{state!="unknown"})
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "No node can tell whether the group {{ $labels.group }} is served"
      description: "`vipctl why {{ $labels.group }}` shows the cause."
  - alert: VipdReachabilityUnknown
    expr: |
      max by (job, subject) (vipd_condition{code=~"group_unverified|attach_unverified|pings_dropped"})
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "It is unknown whether clients can reach the group {{ $labels.subject }}"
      description: "`vipctl why {{ $labels.subject }}` shows the cause."
  - alert: VipdCheckFailing
    expr: max by (job, node) (vipd_condition{code="check_failing"})
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "A health check is failing on {{ $labels.node }}"
      description: "`vipctl checks` shows the results."
  - alert: VipdNoRedundancy
    expr: max by (job) (vipd_condition{code="single_point_of_failure"})
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The failure of one more node of {{ $labels.job }} would cause an outage"
      description: "`vipctl status` names the node and the reason."
  - alert: VipdNodeDown
    expr: |
      up == 0
      and on (job) vipd_build_info
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "vipd on {{ $labels.instance }} cannot be scraped"
      description: "Check `systemctl status vipd` on that host."
  # Every condition that has no alert of its own, including those that later releases add. VipdNodeDown covers
  # a dead node if that node is scraped.
  - alert: VipdCondition
    expr: |
      max by (job, code, subject) (vipd_condition{
        severity!="info",
        code!~"group_unverified|attach_unverified|pings_dropped|check_failing|single_point_of_failure|paused|node_drained"
      })
      unless on (job, code, subject) (vipd_condition{code=~"node_failed|node_stopped"} and on (job) up == 0)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "vipd reports {{ $labels.code }}{{ with $labels.subject }} for {{ . }}{{ end }}"
      description: "`vipctl status` shows the details and a remedy."
  - alert: VipdFlapping
    expr: |
      max by (job, group) (
        sum by (job, instance, group) (increase(vipd_group_moves_total{cause=~"failure|check"}[10m]))
      ) > 2
    labels: {severity: warning}
    annotations:
      summary: "The group {{ $labels.group }} keeps failing over"
      description: "`vipctl events --group {{ $labels.group }}` shows the reasons."
  - alert: VipdLeaseTight
    expr: increase(vipd_lease_left_ratio_bucket{le="0.2"}[10m]) > 5 # More than half of the lease is normally left.
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} renews its lease only just in time"
      description: "The host or the network is overloaded. `vipctl profile wan` lengthens the lease."
  - alert: VipdMaintenanceForgotten
    expr: max by (job, code, subject) (vipd_condition{code=~"paused|node_drained"})
    for: 4h
    labels: {severity: info}
    annotations:
      summary: "{{ with $labels.subject }}{{ . }} is still drained{{ else }}Failover is still paused{{ end }}"
      description: "Run {{ with $labels.subject }}`vipctl undrain {{ . }}`{{ else }}`vipctl resume`{{ end }}."
