package vrrp_test

import (
	"fmt"
	"net/netip"
	"time"

	"vipd/vrrp"
)

// A router that hears no master takes over after three intervals and its skew time (RFC 9568 section 6.1).
func ExampleMachine() {
	router := vrrp.NewMachine(vrrp.Config{
		Version:   vrrp.V3,
		VRID:      51,
		Priority:  128,
		Interval:  time.Second,
		Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		Source:    netip.MustParseAddr("192.0.2.10"),
	})
	start := time.Now()
	step := func(now time.Time, event vrrp.Event) {
		for _, action := range router.Step(now, event) {
			switch action := action.(type) {
			case vrrp.Become:
				fmt.Println(now.Sub(start), "become", action.State)
			case vrrp.SendAdvert:
				fmt.Println(now.Sub(start), "send an advert with priority", action.Priority)
			}
		}
	}

	step(start, vrrp.Start{})
	step(router.Deadline(), vrrp.Tick{})
	step(router.Deadline(), vrrp.Tick{})
	// Output:
	// 0s become BACKUP
	// 3.5s send an advert with priority 128
	// 3.5s become MASTER
	// 4.5s send an advert with priority 128
}
