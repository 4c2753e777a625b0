package fence

import (
	"fmt"

	"github.com/google/nftables"
)

// Counters are the numbers of packets that the fence has dropped since [Create], by direction and protocol.
type Counters struct {
	ARPOut  uint64 // ARP requests and replies sent from a guarded address
	IPv4In  uint64 // IPv4 packets to a guarded address
	IPv4Out uint64 // IPv4 packets from a guarded address
	IPv6In  uint64
	IPv6Out uint64 // includes neighbour advertisements
}

// Counters reads the drop counters from the kernel.
func (f *Fence) Counters() (Counters, error) {
	var counters Counters
	fields := map[string]*uint64{
		"arp_out":  &counters.ARPOut,
		"ipv4_in":  &counters.IPv4In,
		"ipv4_out": &counters.IPv4Out,
		"ipv6_in":  &counters.IPv6In,
		"ipv6_out": &counters.IPv6Out,
	}
	err := f.reader.read(func(c *nftables.Conn) error {
		for _, t := range f.tables {
			for _, filter := range t.filters {
				n, err := readCounter(c, t.nft, filter.name)
				if err != nil {
					return fmt.Errorf("read the counters of the fence: %w", err)
				}
				*fields[filter.name] = n
			}
		}
		return nil
	})
	return counters, err
}
