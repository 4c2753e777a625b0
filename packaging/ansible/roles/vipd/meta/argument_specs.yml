argument_specs:
  main:
    short_description: Install vipd, form a cluster and apply its specification
    options:
      vipd_group:
        description: The inventory group that lists all nodes of the cluster, including witnesses. Use one group and one play for each cluster.
        type: str
        default: vipd
      vipd_package:
        description: The path of a .deb or .rpm on the control machine. If it is empty, vipd comes from the node's repositories.
        type: str
        default: ""
      vipd_witness:
        description: Whether the node only votes. Set it in the inventory, before the node joins, because other nodes read it too.
        type: bool
        default: false
      vipd_node_file:
        description: The contents of /etc/vipd/vipd.yaml; see vipd.yaml(5). The role replaces the file even if this is empty.
        type: dict
        default: {}
      vipd_profile:
        description: The lease profile of a new cluster. Use `vipctl profile` to change it later.
        type: str
        choices: [lan, fast, wan]
        default: lan
      vipd_specification:
        description: The cluster's groups and checks, as for `vipctl apply`. If it is empty, the role leaves them alone.
        type: dict
        default: {}
      vipd_prune:
        description: Apply vipd_specification even if that removes an address that the cluster serves.
        type: bool
        default: false
      vipd_force:
        description: Restart a daemon even if a group would be down without it, as when the quorum needs it, or while something is down.
        type: bool
        default: false
