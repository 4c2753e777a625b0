package vrrp_test

import (
	"testing"

	"vipd/e2e/poll"
	"vipd/vrrp"
)

// A keepalived on this host is detected even while it is BACKUP, until it exits. Our own sockets do not count.
func TestOtherProgram(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip("10.0.0.1")})
	listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip("fe80::1")})
	detected := func(ns *namespace) (found bool) {
		ns.Do(t, func() (err error) {
			found, err = vrrp.OtherProgram()
			return err
		})
		return found
	}
	if detected(a) || detected(b) {
		t.Error("OtherProgram() = true before keepalived was started")
	}
	k := startKeepalived(t, a, "vrrp_instance a {\n interface eth0\n virtual_router_id 51\n priority 50\n"+
		" virtual_ipaddress {\n 10.0.0.100\n }\n}\n")
	poll.Within(t, slack, "keepalived is detected", func() bool { return detected(a) })
	if detected(b) {
		t.Error("OtherProgram() = true on the other host")
	}
	k.Kill(t)
	poll.Within(t, slack, "keepalived is no longer detected", func() bool { return !detected(a) })
}
