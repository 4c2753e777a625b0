# Run with: promtool test rules vipd.rules.test.yaml
# Each case lists all alerts that are firing at the end, so it also shows that the others stay quiet.
rule_files: [vipd.rules.yaml]
evaluation_interval: 15s
tests:
- name: a healthy cluster, with a move and a group that is not probed
  interval: 15s
  input_series:
  - {series: 'up{job="vips", instance="a"}', values: '1x40'}
  - {series: 'vipd_build_info{job="vips", instance="a"}', values: '1x40'}
  - {series: 'up{job="vips", instance="b"}', values: '1x40'}
  - {series: 'vipd_build_info{job="vips", instance="b"}', values: '1x40'}
  - {series: 'vipd_lease_held{job="vips", instance="a"}', values: '1x40'}
  - {series: 'vipd_group_active{job="vips", instance="a", group="web"}', values: '1x8 0x31'}
  - {series: 'vipd_group_active{job="vips", instance="b", group="web"}', values: '0x7 1x32'}
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="unverified"}', values: '1x40'}
  - {series: 'vipd_condition{job="vips", instance="a", code="group_not_probed", severity="info", subject="web", node="a"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []
- name: all daemons die
  interval: 15s
  input_series:
  - {series: 'up{job="vips", instance="a"}', values: '1x3 0x40'}
  - {series: 'up{job="vips", instance="b"}', values: '1x3 0x40'}
  - {series: 'vipd_build_info{job="vips", instance="a"}', values: '1x3 stale'}
  - {series: 'vipd_build_info{job="vips", instance="b"}', values: '1x3 stale'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="VipdClusterDown"}', value: 1}
- name: a job named vipd has never been scraped
  interval: 15s
  input_series:
  - {series: 'up{job="vipd", instance="a"}', values: '0x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="VipdClusterDown"}', value: 1}
- name: another job is down
  interval: 15s
  input_series:
  - {series: 'up{job="postgres", instance="a"}', values: '0x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []
- name: one daemon dies
  interval: 15s
  input_series:
  - {series: 'up{job="vips", instance="a"}', values: '1x40'}
  - {series: 'vipd_build_info{job="vips", instance="a"}', values: '1x40'}
  - {series: 'up{job="vips", instance="b"}', values: '1x3 0x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="VipdNodeDown"}', value: 1}
- name: no node has a quorum
  interval: 15s
  input_series:
  - {series: 'vipd_lease_held{job="vips", instance="a"}', values: '0x40'}
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="unknown"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="VipdGroupUnknown"}', value: 1}
    - {labels: '{alertname="VipdNoQuorum"}', value: 1}
- name: only one node has no quorum
  interval: 15s
  input_series:
  - {series: 'vipd_lease_held{job="vips", instance="a"}', values: '0x40'}
  - {series: 'vipd_lease_held{job="vips", instance="b"}', values: '1x40'}
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="unknown"}', values: '1x40'}
  - {series: 'vipd_group_state{job="vips", instance="b", group="web", state="serving"}', values: '1x40'}
  - {series: 'vipd_condition{job="vips", instance="a", code="no_quorum", severity="critical", subject="a", node="a"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="VipdCondition"}', value: 1}
- name: two hosts hold a group
  interval: 15s
  input_series:
  - {series: 'vipd_group_active{job="vips", instance="a", group="web"}', values: '1x40'}
  - {series: 'vipd_group_active{job="vips", instance="b", group="web"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="VipdSplitBrain"}', value: 1}
- name: a group is down
  interval: 15s
  input_series:
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="down"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 1m
    exp_samples:
    - {labels: '{alertname="VipdGroupNotServed"}', value: 1}
- name: a group is unreachable
  interval: 15s
  input_series:
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="unreachable"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 1m
    exp_samples:
    - {labels: '{alertname="VipdGroupNotServed"}', value: 1}
- name: a group is unreachable only until it has moved
  interval: 15s
  input_series:
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="unreachable"}', values: '1 1 stale'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 45s
    exp_samples: []
- name: the check fails on the holder
  interval: 15s
  input_series:
  - {series: 'vipd_group_state{job="vips", instance="a", group="web", state="degraded"}', values: '1x40'}
  - {series: 'vipd_condition{job="vips", instance="a", code="check_failing", severity="warning", subject="a", node="a"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="VipdCheckFailing"}', value: 1}
    - {labels: '{alertname="VipdGroupNotServed"}', value: 1}
- name: reachability is unknown
  interval: 15s
  input_series:
  - {series: 'vipd_condition{job="vips", instance="a", code="group_unverified", severity="warning", subject="web", node="a"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="VipdReachabilityUnknown"}', value: 1}
- name: the next failure would be an outage
  interval: 15s
  input_series:
  - {series: 'vipd_condition{job="vips", instance="a", code="single_point_of_failure", severity="warning", subject="a", node="a"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="VipdNoRedundancy"}', value: 1}
- name: a bond has lost a link
  interval: 15s
  input_series:
  - {series: 'vipd_condition{job="vips", instance="a", code="bond_degraded", severity="warning", subject="a", node="a"}', values: '1x40'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="VipdCondition"}', value: 1}
- name: a group keeps failing over
  interval: 15s
  input_series:
  - {series: 'vipd_group_moves_total{job="vips", instance="a", group="web", cause="failure"}', values: '0+1x10'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="VipdFlapping"}', value: 1}
- name: an operator keeps moving a group
  interval: 15s
  input_series:
  - {series: 'vipd_group_moves_total{job="vips", instance="a", group="web", cause="command"}', values: '0+1x10'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples: []
- name: renewals come late
  interval: 15s
  input_series:
  - {series: 'vipd_lease_left_ratio_bucket{job="vips", instance="a", le="0.2"}', values: '0+2x10'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="VipdLeaseTight"}', value: 1}
- name: a node is drained for an hour
  interval: 15s
  input_series:
  - {series: 'vipd_condition{job="vips", instance="a", code="node_drained", severity="warning", subject="a", node="a"}', values: '1x300'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 1h
    exp_samples: []
- name: a node is drained for five hours
  interval: 15s
  input_series:
  - {series: 'vipd_condition{job="vips", instance="a", code="node_drained", severity="warning", subject="a", node="a"}', values: '1x1300'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 5h
    exp_samples:
    - {labels: '{alertname="VipdMaintenanceForgotten"}', value: 1}
