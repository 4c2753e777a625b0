package doctor

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/vishvananda/netlink"

	"vipd/vip/fence"
)

// checkClasses finds the queueing disciplines and rules that use a class of traffic control which the fence changes.
func (Host) checkClasses(context.Context) (found []Finding) {
	report := func(class uint32, user string) {
		if class >= fence.FirstClass && class <= fence.LastClass {
			found = append(found, Finding{
				Severity: Warning,
				About:    "fence",
				Text: fmt.Sprintf("%s uses the handle %x:, but the fence changes the classes from %x: to %x:",
					user, class>>16, fence.FirstClass>>16, fence.LastClass>>16),
				Remedy: "choose a handle below 400:",
			})
		}
	}
	links, _ := netlink.LinkList()
	for _, link := range links {
		qdiscs, _ := netlink.QdiscList(link) // An interface that was just deleted has none.
		for _, q := range qdiscs {
			report(q.Attrs().Handle, fmt.Sprintf("the qdisc %s on %s", q.Type(), link.Attrs().Name))
		}
	}
	eachRule(func(c *nftables.Chain, rule *nftables.Rule) {
		if c.Table.Name != fence.Name {
			report(classOf(rule.Exprs), nameOf(c))
		}
	})
	return found
}

// classOf returns the constant class that a rule gives to packets, or 0.
func classOf(exprs []expr.Any) uint32 {
	var loaded []byte
	for _, e := range exprs {
		isSet := false
		switch e := e.(type) {
		case *expr.Immediate:
			loaded = e.Data
		case *expr.Meta:
			isSet = e.SourceRegister && e.Key == expr.MetaKeyPRIORITY
		case *expr.Target:
			if info, ok := e.Info.(*xt.Unknown); ok && e.Name == "CLASSIFY" {
				loaded, isSet = *info, true
			}
		}
		if isSet && len(loaded) >= 4 {
			return binary.NativeEndian.Uint32(loaded)
		}
	}
	return 0
}
