package main

import (
	"context"
	"fmt"
	"syscall"
	"time"
)

// keepalived runs one VRRP instance. The tracked file exists only for planned moves.
type keepalived struct {
	// advert is the advertisement interval. 0 selects the defaults: VRRP version 2 and one second.
	advert time.Duration
}

// keepalivedTuning enables intervals below a second, and protects the VRRP process from a busy host. The last
// option makes the surviving master send gratuitous ARP after there have been two.
const keepalivedTuning = `global_defs {
  vrrp_version 3
  vrrp_rt_priority 10
  vrrp_no_swap
  vrrp_higher_prio_send_advert true
}
`

const keepalivedInstance = `track_file demote {
  file /run/demote
  init_file 0
}
vrrp_instance web {
  interface eth0
  virtual_router_id 51
  priority %d
  advert_int %g
  virtual_ipaddress {
    %s/24
  }
  track_file {
    demote
  }
}
`

func (keepalived) programs() []string { return []string{"/usr/sbin/keepalived"} }

func (k keepalived) files(host int) map[string]string {
	config := fmt.Sprintf(keepalivedInstance, vrrpPriority(host), 1.0, vip)
	if k.advert > 0 {
		config = keepalivedTuning + fmt.Sprintf(keepalivedInstance, vrrpPriority(host), k.advert.Seconds(), vip)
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
