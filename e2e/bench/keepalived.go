package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"vipd/e2e/lab"
)

// keepalived runs one VRRP instance, or one for every sixteen addresses. The tracked file exists only for planned moves.
type keepalived struct {
	// advert is the advertisement interval. 0 selects the defaults: VRRP version 2 and one second.
	advert time.Duration
	// addresses, if set, is the total number of addresses.
	addresses int
	// bfd makes the instance track a BFD session with the client, which stands for the gateway. keepalived's manual advises
	// against tracking the other VRRP routers in that way.
	bfd bool
	// checked adds a health check of the echo server.
	checked bool
	// tracks adds what [tracking] needs.
	tracks bool
}

// keepalivedTuning enables intervals below a second, and protects the VRRP process from a busy host. Without the higher
// limit, the kernel would kill that process after 10 ms of uninterrupted work. The last option makes the surviving master
// send gratuitous ARP after there have been two.
const keepalivedTuning = `global_defs {
  vrrp_version 3
  vrrp_rt_priority 10
  vrrp_rlimit_rttime 10000000
  vrrp_no_swap
  vrrp_higher_prio_send_advert true
}
`

const keepalivedDemote = `track_file demote {
  file /run/demote
  init_file 0
}
`

const keepalivedCheck = `vrrp_script echo {
  script /usr/bin/check-echo
  user root
  interval 1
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

// keepalivedBFDTuning protects the BFD process from a busy host.
const keepalivedBFDTuning = `global_defs {
  bfd_rt_priority 10
  bfd_no_swap
}
`

const keepalivedBFD = `bfd_instance %s {
  neighbor_ip %s
  min_rx 100
  min_tx 100
  multiplier 3
}
`

const keepalivedInstance = `vrrp_instance web%d {
  interface eth0
  virtual_router_id %[1]d
  priority %d
  advert_int %g
  virtual_ipaddress {
    %s
  }
%s}
`

func (keepalived) programs() []string { return []string{"/usr/sbin/keepalived"} }

func (k keepalived) files(host int) map[string]string {
	files := map[string]string{}
	track := func(kind, name string) string { return fmt.Sprintf("  track_%s {\n    %s\n  }\n", kind, name) }
	config := keepalivedDemote
	tracked := track("file", "demote")
	advert := time.Second
	if k.advert > 0 {
		config = keepalivedTuning + config
		advert = k.advert
	}
	if k.bfd {
		config = keepalivedBFDTuning + config + fmt.Sprintf(keepalivedBFD, "gateway", clientAddress)
		tracked += track("bfd", "gateway")
	}
	if k.checked {
		files["/usr/bin/check-echo"] = checkScript
		config += keepalivedCheck
		tracked += track("script", "echo")
	}
	if k.tracks {
		config += keepalivedTracking
		tracked = track("script", "process") + track("interface", trackedLink) + track("file", "fault")
	}
	for i, addresses := range slices.Collect(slices.Chunk(manyAddresses(k.addresses), 16)) {
		config += fmt.Sprintf(keepalivedInstance,
			i+1, vrrpPriority(host), advert.Seconds(), strings.Join(addresses, "\n    "), tracked)
	}
	files["/etc/keepalived/keepalived.conf"] = config
	return files
}

func (k keepalived) withServiceCheck() product {
	k.checked = true
	return k
}

func (keepalived) start(ctx context.Context, m *machine) error {
	return m.spawn(ctx, "keepalived", "--dont-fork", "--log-console")
}

// bootstrap starts the other end of the BFD sessions, which is another keepalived. It ends with the lab.
func (k keepalived) bootstrap(_ context.Context, c *cluster) error {
	if !k.bfd {
		return nil
	}
	config := keepalivedBFDTuning
	for _, m := range c.machines {
		config += fmt.Sprintf(keepalivedBFD, m.Name, hostAddress(m.number))
	}
	path := filepath.Join(c.lab.Client.Dir, "keepalived")
	if err := writeFile(path+".conf", []byte(config), 0o644); err != nil {
		return err
	}
	_, err := c.lab.Client.Start(lab.Spec{Name: "gateway", Path: "keepalived", Init: true, Args: []string{
		"--dont-fork", "--log-console", "--use-file", path + ".conf", "--pid", path + ".pid", "--bfd_pid", path + "-bfd.pid",
	}})
	return err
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
