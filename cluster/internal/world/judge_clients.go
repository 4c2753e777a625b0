package world

import (
	"cmp"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// observeInterval is how late a client may notice that a fence has closed. Every other change is observed at once.
const observeInterval = 5 * time.Millisecond

// client uses one address of a group all the time, and remembers what it has got. The world's mu guards it.
type client struct {
	group   string
	address state.Address

	holders   []*Host // the hosts that have had the address, in order
	outages   []outage
	isDown    bool      // the last outage has not ended
	touchedAt time.Time // when vipd last had a reason to move the address; zero if it never had

	// The history cannot be exact in these two cases.
	hadTwoHolders         bool      // which the VRRP fallback permits
	lossyFrom, lossyUntil time.Time // the holder's cable lost frames, which the world simulates only for probes
}

// outage is a period in which a client was not served.
type outage struct {
	from, to time.Time
	// avoidable is the part of the period in which some host was eligible.
	avoidable          time.Duration
	hasEligibleHostNow bool
	// The other fields report what was the case at some moment of the period.
	hadNoEligibleHost bool
	hadNoHolder       bool
	wasTouched        bool // then, or within the lease before
}

func (c *client) String() string { return c.group + " at " + c.address.Prefix.Addr().String() }
func (c *client) holder() *Host  { return c.holders[len(c.holders)-1] }

func (w *World) clientsOf(group string) []*client {
	return slices.DeleteFunc(slices.Clone(w.clients), func(c *client) bool { return c.group != group })
}

// startClients gives every address a client, in place of any earlier ones. All addresses must be served.
func (w *World) startClients() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.clients == nil {
		w.background.Go(w.keepObserving)
	}
	w.clients = []*client{}
	for _, g := range w.setup.specification().Groups {
		for _, address := range g.Addresses {
			holder := w.serverOf(address.Prefix.Addr())
			w.clients = append(w.clients, &client{group: g.Name, address: address, holders: []*Host{holder}})
		}
	}
}

func (w *World) keepObserving() {
	for isOver := false; !isOver; time.Sleep(observeInterval) {
		w.mu.Lock()
		w.observe()
		isOver = w.over
		w.mu.Unlock()
	}
}

// observe brings all clients up to date. The caller holds mu.
func (w *World) observe() {
	if w.over {
		return
	}
	for _, c := range w.clients {
		g := w.orders.groupWith(c.group, c.address) // It is nil if the operator has removed the address.
		c.observeHolder(w, g)
		c.observeOutage(w, g)
	}
}

func (c *client) observeHolder(w *World, g *state.Group) {
	now, ip, last := time.Now(), c.address.Prefix.Addr(), c.holder()
	holder := w.serverOf(ip)
	if holder != nil && !last.serves(ip) {
		c.holders = append(c.holders, holder)
	}
	if g == nil || !last.isEligible(g) || last.lossFor(g) > noLoss || w.losesAdverts(g, last) {
		c.touchedAt = now
	}
	if g != nil && last.lossFor(g) > unnoticeableLoss {
		c.lossyFrom, c.lossyUntil = cmp.Or(c.lossyFrom, now), now
	}
	if g != nil && g.FallsBack() && slices.ContainsFunc(w.hosts, func(h *Host) bool { return h != holder && h.serves(ip) }) {
		c.hadTwoHolders = true
	}
}

// losesAdverts reports whether a group depends on VRRP while any host may miss its adverts, and then elects a second holder.
func (w *World) losesAdverts(g *state.Group, holder *Host) bool {
	isLossy := func(h *Host) bool { return h.lossFor(g) > noLoss }
	return g.FallsBack() && slices.ContainsFunc(w.hosts, isLossy) && !holder.reachesQuorum(g, anyLoss)
}

func (c *client) observeOutage(w *World, g *state.Group) {
	now, ip, wasDown := time.Now(), c.address.Prefix.Addr(), c.isDown
	c.isDown = g == nil || !c.isServedBy(w.network.neighbors[ip], g)
	if !wasDown && !c.isDown {
		return
	}
	if !wasDown {
		c.outages = append(c.outages, outage{from: now, to: now})
	}
	o := &c.outages[len(c.outages)-1]
	if o.hasEligibleHostNow {
		o.avoidable += now.Sub(o.to)
	}
	o.to = now
	if c.isDown {
		// During a pause, the operator has forbidden the other hosts to take over.
		mayServe := func(h *Host) bool { return h.isEligible(g) && (!w.orders.isPaused || h == c.holder()) }
		o.hasEligibleHostNow = g != nil && slices.ContainsFunc(w.hosts, mayServe)
		o.hadNoEligibleHost = o.hadNoEligibleHost || !o.hasEligibleHostNow
		o.hadNoHolder = o.hadNoHolder || w.serverOf(ip) == nil
		o.wasTouched = o.wasTouched || now.Sub(c.touchedAt) < w.orders.longestLease
	}
}

// isServedBy reports whether the client gets responses from the host in its neighbour cache.
func (c *client) isServedBy(h *Host, g *state.Group) bool {
	return h != nil && h.serves(c.address.Prefix.Addr()) && h.ports[c.address.Interface].carriesVIPs() &&
		h.hasServiceFor(g) && h.hasRoleFor(g) && h.hasStarted(g)
}

// touch records a reason to move a host's groups that leaves no trace in the world, such as an operator's wish.
func (w *World) touch(h *Host) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.clients {
		if c.holder() == h {
			c.touchedAt = time.Now()
		}
	}
}

// isTouched reports whether vipd has had a reason to move a client's address, or one that has to stay apart from it.
func (w *World) isTouched(c *client) bool {
	apart := func(c *client) string { return w.orders.groups[c.group].Apart.Set }
	return slices.ContainsFunc(w.clients, func(other *client) bool {
		return !other.touchedAt.IsZero() && (other == c || (apart(c) != "" && apart(other) == apart(c)))
	})
}
