package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// vipd is set up as in the README, except that all three hosts can hold the VIP. Like keepalived, it prefers the first host.
// Damping is off, because the trials repeat a fault more than once a minute.
type vipd struct {
	// bin is the directory of vipd and vipctl.
	bin string
	// profile holds the arguments of `vipctl profile`. It is empty for the default.
	profile string
	// witness makes the third host a witness.
	witness bool
	// extraGroups is the number of groups besides the watched one.
	extraGroups int
	// addresses, if set, is the total number of addresses. They are in groups of four, which all prefer the first host.
	addresses int
	// hasTwoLinks makes the hosts listen on the second network too.
	hasTwoLinks bool
	// tracks adds the checks for [tracking].
	tracks bool
}

func (vipd) daemon() string { return "vipd" }

func (v vipd) files(host int) map[string]string {
	node := fmt.Sprintf("listen: %s\n", hostAddress(host))
	if v.hasTwoLinks {
		node = fmt.Sprintf("listen: [%s, %s]\n", hostAddress(host), secondAddress(host))
	}
	if v.witness && host == 3 {
		node += "witness: true\n"
	}
	return map[string]string{"/etc/vipd/vipd.yaml": node, "/etc/vipd/vips.yaml": v.specification()}
}

func (v vipd) specification() string {
	options := "priorities: {node1: 120, node2: 110}, damping: 0s"
	text := "groups:\n"
	if v.tracks {
		options += ", checks: [process, link, file]"
		text = fmt.Sprintf("checks:\n- {name: process, process: %s}\n- {name: link, interface: %s}\n- {name: file, file: %s, weight: 0}\n",
			trackedProcess, trackedLink, trackedFile) + text
	}
	for i, addresses := range slices.Collect(slices.Chunk(manyAddresses(v.addresses), 4)) {
		name := "web"
		if i > 0 {
			name += strconv.Itoa(i)
		}
		text += fmt.Sprintf("- {name: %s, interface: eth0, addresses: [%s], %s}\n", name, strings.Join(addresses, ", "), options)
	}
	address := vip
	for i := range v.extraGroups {
		address = address.Next()
		text += fmt.Sprintf("- {name: extra%d, interface: eth0, addresses: [%s/24]}\n", i, address)
	}
	return text
}

func (v vipd) start(ctx context.Context, m *machine) error {
	return m.spawn(ctx, filepath.Join(v.bin, "vipd"))
}

func (v vipd) bootstrap(ctx context.Context, c *cluster) error {
	first := c.machines[0]
	if err := c.retry(ctx, func() error { return v.vipctl(ctx, first, "init") }); err != nil {
		return err
	}
	for _, m := range c.machines[1:] {
		if err := c.retry(ctx, func() error { return v.join(ctx, m, first) }); err != nil {
			return err
		}
	}
	// The additional addresses are outside the hosts' subnet, which needs --force.
	if err := v.vipctl(ctx, first, "apply --force --timeout 2m -f /etc/vipd/vips.yaml"); err != nil {
		return err
	}
	// Without arguments, the command only prints the profile.
	return v.vipctl(ctx, first, "profile "+v.profile)
}

func (v vipd) join(ctx context.Context, m, member *machine) error {
	token, err := member.output(ctx, v.command("token"))
	if err != nil {
		return err
	}
	return m.run(ctx, fmt.Sprintf("echo %s | %s", strings.TrimSpace(token), v.command("join -")))
}

func (vipd) stop(_ context.Context, m *machine) error { return m.signalOldest("vipd", syscall.SIGTERM) }

func (v vipd) move(ctx context.Context, from, to *machine) error {
	return v.vipctl(ctx, from, "move web "+to.Name)
}

func (v vipd) undoMove(ctx context.Context, from *machine) error {
	return v.vipctl(ctx, from, "move web --auto")
}

func (v vipd) ready(ctx context.Context, _ *cluster, holder *machine) error {
	if err := requireFirstHost(holder); err != nil {
		return err
	}
	// The exit code 1 stands for warnings, such as that of a disk that all machines share.
	return holder.expect(ctx, v.command("status")+" || [ $? = 1 ]", "can fail without an outage")
}

func (v vipd) vipctl(ctx context.Context, m *machine, args string) error {
	return m.run(ctx, v.command(args))
}

func (v vipd) command(args string) string {
	return fmt.Sprintf("%q %s", filepath.Join(v.bin, "vipctl"), args)
}
