package main

import (
	"context"
	"fmt"
	"syscall"
)

// ucarp is set up as in its README, without preemption. The hosts have different skews, so that the two backups do not
// take over at the same time.
type ucarp struct {
	// tuned lowers the dead ratio from 3 to 2. The advertisement interval is already at its minimum of one second.
	tuned bool
}

const ucarpCommand = `#!/bin/sh
exec ucarp --interface=eth0 --srcip=%s --vhid=42 --pass=secret --addr=%s --deadratio=%d --advskew=%d \
  --upscript=/etc/ucarp/up --downscript=/etc/ucarp/down --shutdown
`

func (ucarp) programs() []string { return []string{"/usr/sbin/ucarp"} }

func (u ucarp) files(host int) map[string]string {
	deadRatio := 3
	if u.tuned {
		deadRatio = 2
	}
	return map[string]string{
		"/etc/ucarp/start": fmt.Sprintf(ucarpCommand, hostAddress(host), vip, deadRatio, 100*(host-1)),
		"/etc/ucarp/up":    "#!/bin/sh\nip addr add \"$2/24\" dev \"$1\"\n",
		"/etc/ucarp/down":  "#!/bin/sh\nip addr del \"$2/24\" dev \"$1\"\n",
	}
}

func (ucarp) start(ctx context.Context, m *machine) error { return m.spawn(ctx, "/etc/ucarp/start") }

func (ucarp) stop(_ context.Context, m *machine) error {
	return m.signalOldest("ucarp", syscall.SIGTERM)
}

// move makes the master demote itself. ucarp has no way to name the successor.
func (ucarp) move(_ context.Context, from, _ *machine) error {
	return from.signalOldest("ucarp", syscall.SIGUSR2)
}

func (ucarp) undoMove(context.Context, *machine) error { return nil }

func (ucarp) ready(context.Context, *cluster, *machine) error { return nil }
