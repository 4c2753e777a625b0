package announce

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/vip"
)

const (
	// defendInterval is DEFEND_INTERVAL of RFC 5227 section 2.4. Without it, two hosts that answer every claim would
	// continue forever.
	defendInterval = 10 * time.Second
	// claimLifetime is how long a claim is reported after it was last received.
	claimLifetime = time.Minute
)

// Claim reports that another host claims an address that this host announces.
type Conflict struct {
	Target
	MAC      net.HardwareAddr
	LastSeen time.Time // when it was last received
}

// claims decides which claims to answer. It reads no clock and sends nothing.
type claims map[netip.Addr]dispute

type dispute struct {
	Conflict
	answered time.Time
}

// add records a claim. answer: announce the address once, now. news: the claim has not been reported yet.
func (c claims) add(claim Conflict) (answer, news bool) {
	d := c[claim.Addr]
	news = !slices.Equal(d.MAC, claim.MAC) || claim.LastSeen.Sub(d.LastSeen) >= claimLifetime
	if answer = claim.LastSeen.Sub(d.answered) >= defendInterval; answer {
		d.answered = claim.LastSeen
	}
	d.Conflict = claim
	c[claim.Addr] = d
	return answer, news
}

// recent returns the current claims, sorted by address, and removes the others.
func (c claims) recent(now time.Time) []Conflict {
	maps.DeleteFunc(c, func(_ netip.Addr, d dispute) bool { return now.Sub(d.LastSeen) >= claimLifetime })
	var list []Conflict
	for _, d := range c {
		list = append(list, d.Conflict)
	}
	slices.SortFunc(list, func(a, b Conflict) int { return a.Addr.Compare(b.Addr) })
	return list
}

// Claims returns the recent claims of other hosts to addresses that are announced here, sorted by address.
func (a *Announcer) Conflicts() []Conflict {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.claims.recent(time.Now())
}

func isInterface(name string, index int) bool {
	i, err := vip.InterfaceByName(name)
	return err == nil && i.Index == index
}

// handleClaim answers a claim if necessary. A host that received an outdated announcement of a former holder believes
// it until it receives another one.
func (a *Announcer) handleClaim(r received) {
	a.mu.Lock()
	announced := len(a.schedule.entries[r.ip]) > 0
	a.mu.Unlock()
	if !announced { // with many addresses, the listeners pass on the claims to all others as well
		return
	}
	interfaces, err := net.Interfaces()
	own := slices.ContainsFunc(interfaces, func(i net.Interface) bool { return slices.Equal(i.HardwareAddr, r.by) })
	if err != nil || own {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	at := slices.IndexFunc(a.schedule.entries[r.ip], func(e *entry) bool { return isInterface(e.target.Interface, r.index) })
	if at < 0 || !a.Permit(r.ip) || a.Shared(r.ip) {
		return
	}
	e := a.schedule.entries[r.ip][at]
	if r.at.Before(e.start) { // the holder before this host, whose announcement has waited while this host was busy
		return
	}
	answer, news := a.claims.add(Conflict{e.target, r.by, time.Now()})
	if news {
		a.Logger.Warn("another host claims an address that this host has", "address", r.ip, "interface", e.target.Interface, "claimed_by", r.by.String())
	}
	if answer {
		a.sender.beginBurst()
		a.report(e.target.Interface, a.sender.send(e.target, 0))
	}
}
