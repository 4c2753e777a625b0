package main

import (
	"context"
	"fmt"
)

// ctdb runs Samba's CTDB with one public address. It has no cluster lock, which would need a cluster file system.
type ctdb struct {
	// tuned declares a node dead after three missed keepalives of one second, instead of five of five seconds.
	tuned bool
	// checked adds an event script that monitors the echo server.
	checked bool
}

func (ctdb) programs() []string { return []string{"/usr/sbin/ctdbd", "/usr/libexec/ctdb/ctdb-eventd"} }

func (c ctdb) files(int) map[string]string {
	var nodes string
	for host := 1; host <= defaultHosts; host++ {
		nodes += hostAddress(host) + "\n"
	}
	files := map[string]string{
		"/etc/ctdb/nodes":            nodes,
		"/etc/ctdb/public_addresses": fmt.Sprintf("%s/24 eth0\n", vip),
		"/etc/ctdb/ctdb.conf":        "[logging]\nlocation = file:/var/log/ctdb.log\n",
	}
	if c.tuned {
		files["/etc/ctdb/ctdb.tunables"] = "KeepaliveInterval=1\nKeepaliveLimit=3\n"
	}
	if c.checked {
		files["/etc/ctdb/ctdb.tunables"] += "MonitorInterval=1\n"
		files["/usr/bin/check-echo"] = checkScript
		files["/etc/ctdb/events/legacy/50.echo.script"] = "#!/bin/sh\n[ \"$1\" != monitor ] || exec /usr/bin/check-echo\n"
	}
	return files
}

func (c ctdb) withServiceCheck() product {
	c.checked = true
	return c
}

func (ctdb) start(ctx context.Context, m *machine) error {
	return m.spawn(ctx, "sh", "-c", "mkdir -p /run/ctdb; exec ctdbd")
}

func (ctdb) stop(ctx context.Context, m *machine) error { return m.run(ctx, "ctdb shutdown") }

func (ctdb) move(ctx context.Context, from, to *machine) error {
	// CTDB numbers its nodes from 0.
	return from.run(ctx, fmt.Sprintf("ctdb moveip %s %d", vip, to.number-1))
}

func (ctdb) undoMove(context.Context, *machine) error { return nil }

func (ctdb) ready(ctx context.Context, _ *cluster, holder *machine) error {
	return holder.expect(ctx, "ctdb nodestatus all && ctdb status", "Recovery mode:NORMAL")
}
