package importer

import (
	"strings"

	"vipd/vrrp"
)

// globals are the settings of global_defs that instances inherit.
type globals struct {
	version        int
	strict         *bool
	checksumV2     *bool
	scriptUser     string     // empty for keepalived's default
	group4, group6 *directive // non-standard multicast groups, or nil
}

// Explanations and remedies that several directives share.
const (
	staticText = "static settings belong in the host's network configuration"
	lvsText    = "keepalived keeps doing the load balancing, without VRRP: `vipctl import --rest FILE` writes this part"
	syncText   = "use a `notify` script for master and backup instead: `ipvsadm --start-daemon " +
		"master --mcast-interface eth0`"
	fifoText     = "vipd has no FIFO; use `notify` scripts, or run `vipctl events --follow -o json | PROGRAM` as a service"
	mailText     = "vipd sends no mail; use a `notify` script, or follow `vipctl events`"
	snmpText     = "vipd has no SNMP or D-Bus; use `vipctl status -o json` or the metrics"
	userText     = "all scripts run as one user: `script_user` in the node file, by default the unprivileged vipd-script"
	announceText = "vipd uses a fixed schedule: it announces addresses immediately, repeats that during the first 4 s, " +
		"and then every 5 s (less often with more than 50 addresses)"
	namespaceText = "run the daemon inside the namespace instead"
	strictText    = "no password is sent, as in keepalived's strict mode; " +
		"unlike keepalived, vipd accepts packets to the addresses"
	multicastText = "vipd sends adverts only to 224.0.0.18 and ff02::12"
	bfdText       = "vipd has no BFD; the lease detects a failed node, and a `ping:` check can monitor another host"
	noneText      = "vipd has no such setting"
	ownText       = "affects only keepalived's own processes, files and mail"
	tuningText    = "tunes how keepalived sends and receives adverts; vipd needs no such setting"
	firewallText  = "vipd manages its own firewall rules"
	balancingText = "affects only load balancing"
)

// top returns the table of directives outside all blocks.
func top() table {
	t := table{
		"global_defs": {verdict: Translated, block: globalTable()},
		"vrrp_instance": {
			verdict: Translated,
			text:    "becomes a group with a vrrp section",
			read:    (*reader).beginInstance,
			block:   instanceTable(),
			end:     (*reader).endInstance,
		},
		"vrrp_sync_group":    {verdict: Translated, read: (*reader).beginSyncGroup, block: syncGroupTable()},
		"vrrp_script":        checkKeyword(scriptTable()),
		"vrrp_track_process": checkKeyword(processTable()),
		"vrrp_track_file":    checkKeyword(fileTable()),
		"track_file":         checkKeyword(fileTable()),
	}
	t.addAll(Unsupported, namespaceText, "net_namespace")
	t.addAll(Translated, lvsText, "virtual_server", "virtual_server_group", "SSL")
	t.addAll(Unsupported, staticText, "static_ipaddress", "static_routes", "static_rules", "track_group")
	t.addAll(Unsupported, bfdText, "bfd_instance")
	t.addAll(Unsupported, noneText, "garp_group", "linkbeat_interfaces", "interface_up_down_delays")
	t.addAll(NotNeeded, ownText, "instance", "use_pid_dir", "child_wait_time", "net_namespace_ipvs",
		"namespace_with_ipsets", "linkbeat_use_polling")
	return t
}

// globalTable returns the directives of global_defs.
func globalTable() table {
	t := table{
		"vrrp_version": {
			verdict: Translated,
			text:    "becomes the version of each group",
			read:    func(r *reader, d *directive) { r.number(d, &r.globals.version, vrrp.V2, vrrp.V3) },
		},
		"vrrp_strict": {
			verdict: Translated,
			text:    strictText,
			read:    func(r *reader, _ *directive) { r.globals.strict = new(true) },
		},
		"v3_checksum_as_v2": {
			verdict: Kept,
			read:    func(r *reader, d *directive) { r.globals.checksumV2 = r.flag(d, r.globals.checksumV2) },
		},
		"vrrp_mcast_group4": {
			verdict:  Unsupported,
			text:     multicastText,
			defaults: vrrp.Group4.String(),
			read:     func(r *reader, d *directive) { r.globals.group4 = d },
		},
		"vrrp_mcast_group6": {
			verdict:  Unsupported,
			text:     multicastText,
			defaults: vrrp.Group6.String(),
			read:     func(r *reader, d *directive) { r.globals.group6 = d },
		},
		"script_user": {
			verdict: Translated,
			text:    userText,
			read:    func(r *reader, d *directive) { r.globals.scriptUser = r.value(d) },
		},
		"router_id":          {verdict: NotNeeded, text: "a name for mail and SNMP; vipd uses the node's name"},
		"net_namespace":      {verdict: Unsupported, text: namespaceText},
		"notification_email": {verdict: NotNeeded, text: "keepalived sends mail only with smtp_alert"},
		"smtp_alert_vrrp":    {verdict: Unsupported, text: mailText, defaults: off},
	}
	t.settings("vrrp_")
	t.addAll(Unsupported, fifoText, "vrrp_notify_fifo", "notify_fifo", "vrrp_notify_fifo_script", "notify_fifo_script")
	t.addAll(Unsupported, snmpText, "enable_snmp_vrrp", "enable_snmp_keepalived", "enable_snmp_rfc",
		"enable_snmp_rfcv2", "enable_snmp_rfcv3", "enable_traps", "enable_dbus")
	t.addAll(Unsupported, syncText, "lvs_sync_daemon")
	t.addAll(Unsupported, "vipd has no such hook; run the script from a systemd unit",
		"startup_script", "shutdown_script")
	t.addAll(Unsupported,
		"to delay vipd's start, add ExecStartPre=/usr/bin/sleep SECONDS to [Service] with `systemctl edit vipd`",
		"vrrp_startup_delay", "vrrp_delay_after_boot")
	t.addAll(NotNeeded, firewallText, "vrrp_iptables", "vrrp_ipsets", "nftables", "nftables_priority",
		"nftables_ifindex", "nftables_counters")
	t.addAll(NotNeeded, tuningText, "vrrp_min_garp", "disable_local_igmp", "log_unknown_vrids",
		"vrrp_rx_bufs_policy", "vrrp_rx_bufs_multiplier")
	t.addAll(NotNeeded, ownText, strings.Fields(`
		notification_email_from smtp_server smtp_helo_name smtp_connect_timeout smtp_alert_checker no_email_faults
		no_checker_emails net_namespace_ipvs namespace_with_ipsets instance use_pid_dir child_wait_time
		linkbeat_use_polling process_names process_name vrrp_process_name checker_process_name lvs_process_name
		bfd_process_name use_symlink_paths set_supplementary_groups enable_script_security startup_script_timeout
		shutdown_script_timeout vrrp_notify_priority_changes fifo_write_vrrp_states_on_reload dynamic_interfaces
		default_interface vmac_prefix vmac_addr_prefix max_auto_priority min_auto_priority_delay vrrp_priority
		vrrp_no_swap vrrp_rt_priority vrrp_cpu_affinity vrrp_rlimit_rttime vrrp_rlimit_rtime bfd_priority
		bfd_no_swap bfd_rt_priority bfd_cpu_affinity bfd_rlimit_rttime bfd_rlimit_rtime vrrp_netlink_cmd_rcv_bufs
		vrrp_netlink_cmd_rcv_bufs_force vrrp_netlink_monitor_rcv_bufs vrrp_netlink_monitor_rcv_bufs_force
		process_monitor_rcv_bufs process_monitor_rcv_bufs_force snmp_socket dbus_service_name dbus_no_interface_name
		umask random_seed reload_check_config reload_time_file reload_repeat reload_file include_check
		config_save_dir tmp_config_directory data_use_instance json_version iproute_usr_dir iproute_etc_dir
		state_dump_file stats_dump_file json_dump_file`)...)
	t.addAll(NotNeeded, balancingText, strings.Fields(`
		checker_log_all_failures lvs_timeouts lvs_flush lvs_flush_on_stop lvs_flush_onstop nftables_ipvs
		nftables_ipvs_priority nftables_ipvs_start_fwmark lvs_notify_fifo lvs_notify_fifo_script checker_priority
		checker_no_swap checker_rt_priority checker_cpu_affinity checker_rlimit_rttime checker_rlimit_rtime
		enable_snmp_checker snmp_vs_stats_update_interval snmp_rs_stats_update_interval rs_init_notifies
		lvs_netlink_cmd_rcv_bufs lvs_netlink_cmd_rcv_bufs_force lvs_netlink_monitor_rcv_bufs
		lvs_netlink_monitor_rcv_bufs_force`)...)
	return t
}
