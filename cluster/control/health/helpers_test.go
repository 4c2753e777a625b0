package health

import (
	"net/netip"
	"sync/atomic"

	"vipd/bond"
	"vipd/cluster/core/wire"
	"vipd/vip"
)

// broadcasts records the reports that a node sends.
type broadcasts []wire.Report

func (b *broadcasts) SendReport(m wire.Report)         { *b = append(*b, m) }
func (*broadcasts) SendReportTo([]string, wire.Report) {}

// reportCounter counts the reports of a Reporter that runs in another goroutine.
type reportCounter struct{ atomic.Int32 }

func (c *reportCounter) SendReport(wire.Report)             { c.Add(1) }
func (c *reportCounter) SendReportTo([]string, wire.Report) { c.Add(1) }

// fakeHost has fixed interfaces, or fails to list them.
type fakeHost struct {
	links map[string]vip.Interface
	err   error
}

func (h fakeHost) Interfaces() (map[string]vip.Interface, error) { return h.links, h.err }

// fakeLinks are links whose health a test sets.
type fakeLinks struct {
	health map[string]bond.Health
}

func (fakeLinks) SetUses(map[string][]netip.Addr)  {}
func (f fakeLinks) Health(name string) bond.Health { return f.health[name] }
