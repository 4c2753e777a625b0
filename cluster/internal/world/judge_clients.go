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

	holders []*Host // the hosts that have had the address, in order
	outages []outage
	// hadTwoHolders is set once two hosts have had the address at the same time, which the VRRP fallback permits.
	hadTwoHolders bool
	// disturbedAt is when the host that had the address was last unable to serve it well. It is zero if it never was.
	disturbedAt time.Time
	// lossyFrom and lossyUntil span the time in which the holder's cable lost frames. A client then has outages that the world
	// does not know, because only probes send frames.
	lossyFrom, lossyUntil time.Time

	observedAt time.Time
	isDown     bool
	isPossible bool // some host could serve the client
}

// outage is a period in which a client was not served.
type outage struct {
	from, to time.Time
	// avoidable is the part of the period in which some host could have served the client.
	avoidable time.Duration
	// The other fields report what was the case at some moment of the period.
	wasHopeless  bool // no host could serve the client
	wasUnheld    bool // no host had the address
	wasDisturbed bool // the holder was unable to serve well, or had been within the last lease
}

func (c *client) String() string { return c.group + " at " + c.address.Prefix.Addr().String() }

// isTouched reports whether anything has given vipd a reason to move a client's address, or one that has to stay apart from it.
func (w *World) isTouched(c *client) bool {
	apart := func(c *client) string { return w.orders.groups[c.group].Apart.Set }
	return slices.ContainsFunc(w.clients, func(other *client) bool {
		return !other.disturbedAt.IsZero() && (other == c || (apart(c) != "" && apart(other) == apart(c)))
	})
}

func (c *client) holder() *Host { return c.holders[len(c.holders)-1] }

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

// disturb records a reason to move a host's groups that leaves no trace in the world, such as an operator's wish.
func (w *World) disturb(h *Host) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.clients {
		if c.holder() == h {
			c.disturbedAt = time.Now()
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
		c.observe(w)
	}
}

func (c *client) observe(w *World) {
	now := time.Now()
	if c.isDown {
		o := &c.outages[len(c.outages)-1]
		o.to = now
		if c.isPossible {
			o.avoidable += now.Sub(c.observedAt)
		}
	}
	c.observedAt = now

	g := c.orderedGroup(w)
	if g == nil || c.isHolderDisturbed(w, g) {
		c.disturbedAt = now
	}
	if g != nil && c.holder().lossFor(g) > unnoticeableLoss {
		c.lossyFrom, c.lossyUntil = cmp.Or(c.lossyFrom, now), now
	}
	holder := c.followHolder(w, g)
	wasDown := c.isDown
	if c.isDown = g == nil || !c.isServedBy(w.network.neighbors[c.address.Prefix.Addr()], g); !c.isDown {
		return
	}
	if !wasDown {
		c.outages = append(c.outages, outage{from: now, to: now})
	}
	// During a pause, the operator has forbidden the other hosts to take over.
	c.isPossible = g != nil && slices.ContainsFunc(w.hosts, func(h *Host) bool {
		return h.couldHold(g) && (!w.orders.isPaused || h == c.holder())
	})
	o := &c.outages[len(c.outages)-1]
	o.wasHopeless = o.wasHopeless || !c.isPossible
	o.wasUnheld = o.wasUnheld || holder == nil
	o.wasDisturbed = o.wasDisturbed || now.Sub(c.disturbedAt) < w.orders.longestLease
}

// orderedGroup returns the client's group, or nil if the operator has taken the address out of it.
func (c *client) orderedGroup(w *World) *state.Group {
	g := w.orders.groups[c.group]
	if g == nil || !slices.ContainsFunc(g.Addresses, func(a state.Address) bool { return a.Prefix == c.address.Prefix }) {
		return nil
	}
	return g
}

// isHolderDisturbed reports whether the last holder is unable to serve the client well.
func (c *client) isHolderDisturbed(w *World, g *state.Group) bool {
	// VRRP elects a second holder if any host misses adverts.
	losesAdverts := g.FallsBack() && slices.ContainsFunc(w.hosts, func(h *Host) bool { return h.lossFor(g) > 0 }) &&
		!c.holder().reachesQuorum(g, anyLoss)
	return !c.holder().couldHold(g) || c.holder().lossFor(g) > 0 || losesAdverts
}

// followHolder records which host has the address, and returns it or nil. g may be nil.
func (c *client) followHolder(w *World, g *state.Group) *Host {
	ip := c.address.Prefix.Addr()
	holder := w.serverOf(ip)
	if holder != nil && !c.holder().serves(ip) {
		c.holders = append(c.holders, holder)
	}
	isSecondHolder := func(h *Host) bool { return h != holder && h.serves(ip) }
	c.hadTwoHolders = c.hadTwoHolders || (g != nil && g.FallsBack() && slices.ContainsFunc(w.hosts, isSecondHolder))
	return holder
}

// isServedBy reports whether the client gets responses from the host in its neighbour cache.
func (c *client) isServedBy(h *Host, g *state.Group) bool {
	if h == nil || !h.serves(c.address.Prefix.Addr()) {
		return false
	}
	isStarted := (g.Prepare == nil || g.Prepare.Path != "/prepare" || h.isPrepared) && (g.Service == "" || h.service.isActive)
	return h.ports[c.address.Interface].carriesVIPs() && h.providesService(g) && isStarted
}
