# meta/argument_specs.yml describes these variables.
vipd_group: vipd
vipd_package: ""
vipd_witness: false
vipd_node_file: {}
vipd_profile: lan
vipd_specification: {}
vipd_prune: false
vipd_force: false
