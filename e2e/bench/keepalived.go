package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"
)

// keepalived runs one VRRP instance, or several if it has many addresses. The tracked file exists only for planned moves.
type keepalived struct {
	// advert is the advertisement interval. 0 selects the defaults: VRRP version 2 and one second.
	advert time.Duration
	// addresses, if set, is the total number of addresses, and perInstance the number in each instance.
	addresses, perInstance int
	// missedAdverts is after how many intervals a backup takes over. 0 selects the default of three.
	missedAdverts int
	// usesSecondLink sends the adverts on the second network.
	usesSecondLink bool
	// tracks adds what [tracking] needs.
	tracks bool
}

// keepalivedTuning enables intervals below a second, and protects the VRRP process from a busy host. Without the higher
// limit, the kernel would kill that process after 10 ms of uninterrupted work. The last option makes the surviving master
// send gratuitous ARP after there have been two. The buffers take the kernel's reports of hundreds of addresses.
const keepalivedTuning = `global_defs {
  vrrp_version 3
  vrrp_rt_priority 10
  vrrp_rlimit_rttime 10000000
  vrrp_no_swap
  vrrp_netlink_cmd_rcv_bufs 8388608
  vrrp_netlink_cmd_rcv_bufs_force true
  vrrp_netlink_monitor_rcv_bufs 8388608
  vrrp_netlink_monitor_rcv_bufs_force true
  vrrp_higher_prio_send_advert true
}
`

const keepalivedDemote = `track_file demote {
  file /run/demote
  init_file 0
}
`

// keepalivedTracking uses a script, because track_process does not work in a network namespace.
const keepalivedTracking = `vrrp_script process {
  script "/usr/bin/pgrep -x ` + trackedProcess + `"
  user root
  interval 1
}
track_file fault {
  file ` + trackedFile + `
  weight 0
}
`

const keepalivedInstance = `vrrp_instance web%d {
  interface %s
  virtual_router_id %[1]d
  priority %[3]d
  advert_int %g
  virtual_ipaddress {
    %s
  }
%s}
`

func (keepalived) daemon() string { return "keepalived" }

func (k keepalived) files(host int) map[string]string {
	track := func(kind, name string) string { return fmt.Sprintf("  track_%s {\n    %s\n  }\n", kind, name) }
	config := keepalivedDemote
	tracked := track("file", "demote")
	advert := time.Second
	if k.advert > 0 {
		config = keepalivedTuning + config
		advert = k.advert
	}
	link, suffix := "eth0", ""
	if k.usesSecondLink {
		link, suffix = "eth1", " dev eth0"
		tracked += track("interface", "eth0")
	}
	if k.tracks {
		config += keepalivedTracking
		tracked = track("script", "process") + track("interface", trackedLink) + track("file", "fault")
	}
	if k.missedAdverts > 0 {
		tracked += fmt.Sprintf("  down_timer_adverts %d\n", k.missedAdverts)
	}
	for i, addresses := range slices.Collect(slices.Chunk(manyAddresses(k.addresses), max(k.perInstance, 1))) {
		config += fmt.Sprintf(keepalivedInstance,
			i+1, link, vrrpPriority(host), advert.Seconds(), strings.Join(addresses, suffix+"\n    ")+suffix, tracked)
	}
	return map[string]string{"/etc/keepalived/keepalived.conf": config}
}

func (keepalived) start(ctx context.Context, m *machine) error {
	return m.spawn(ctx, "keepalived", "--dont-fork", "--log-console")
}

func (keepalived) stop(_ context.Context, m *machine) error {
	return m.signalOldest("keepalived", syscall.SIGTERM)
}

func (keepalived) move(ctx context.Context, from, _ *machine) error {
	return from.run(ctx, "echo -150 >/run/demote")
}

func (keepalived) undoMove(ctx context.Context, from *machine) error {
	return from.run(ctx, "echo 0 >/run/demote")
}

func (keepalived) ready(_ context.Context, _ *cluster, holder *machine) error {
	return requireFirstHost(holder)
}
