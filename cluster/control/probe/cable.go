package probe

import "time"

// badCableThreshold is by how many beats the evidence against a cable must prevail before it counts as bad, and for how many it must
// be absent afterwards. A burst of traffic also loses frames, and would follow the group to its next holder.
const badCableThreshold = int(20 * time.Second / helloInterval)

// A cable that loses a tenth of the frames still serves its clients, and one that loses a fifth does not. Hellos are few, so the two
// are told apart by a cumulative sum (CUSUM) of the hellos that are lost beyond toleratedLoss. The worse the cable, the sooner that
// reaches badExcess.
const (
	toleratedLoss = 0.145
	badExcess     = 10
)

// cable decides whether a port loses so many frames that its groups should leave.
type cable struct {
	suspicion int // from 0 to badCableThreshold
	excess    float64
	isBad     bool
}

// beat is what one interval between two hellos says about a cable.
type beat struct {
	expected, arrived int  // hellos
	losesAlone        bool // the port loses frames in some direction, and those of its peers do not
	isInboundClean    bool // no hellos have been lost for long, so only the peers can see any loss
}

func (c *cable) weigh(b beat) {
	c.excess = min(max(c.excess+float64(b.expected)*(1-toleratedLoss)-float64(b.arrived), 0), 2*badExcess)
	switch {
	case !b.losesAlone:
		c.suspicion = max(c.suspicion-1, 0)
	case c.isBad:
		c.suspicion = badCableThreshold
	default:
		c.suspicion = min(c.suspicion+1, badCableThreshold)
	}
	isHeavy := c.excess >= badExcess || b.isInboundClean
	c.isBad = (c.suspicion == badCableThreshold && isHeavy) || (c.isBad && c.suspicion > 0)
}
