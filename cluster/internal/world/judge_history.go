package world

import (
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
)

// historyResolution is by how much the history may overstate an outage, because probes are a few seconds apart.
const historyResolution = 4 * time.Second

// judgeHistory compares the history since a time with the moves and outages that the clients have seen.
func (w *World) judgeHistory(since time.Time) (found complaints) {
	at := w.hosts[0]
	histories := overview.GroupHistories(mustCall(at, api.StatusRequest{}).Groups, eventsAt(at, since), since, time.Now())
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, history := range histories {
		clients := w.clientsOf(history.Name)
		if len(clients) == 0 {
			continue
		}
		c := clients[0]
		var holders []*Host
		for _, tenure := range history.Tenures {
			holders = append(holders, w.Host(tenure.Node))
		}
		if c.hadTwoHolders && holders[len(holders)-1] == c.holder() {
			continue // Neither of two holders can know which one the clients used, so only the end has to be right.
		}
		if holders = slices.Compact(holders); !slices.Equal(holders, c.holders) {
			found.add("%s was held by %s, but the history has %s", c, names(c.holders), names(holders))
		}
		found = slices.Concat(found, c.inventedOutages(history), c.omittedOutages(history))
	}
	return found
}

// inventedOutages complains of each recorded outage that has not happened, or was much shorter.
func (c *client) inventedOutages(history overview.GroupHistory) (found complaints) {
	for _, r := range history.Outages {
		if r.StartUnknown {
			r.From = r.To.Add(-historyResolution)
		}
		var actual time.Duration
		hasHappened := r.Event != nil && r.Event.Kind == state.EventHolder // Even a move that no client notices has a downtime.
		for _, o := range c.outages {
			if !o.from.After(r.To) && !o.to.Before(r.From) {
				actual += o.to.Sub(o.from) // That is zero for a fence that was closed for less than observeInterval.
				hasHappened = true
			}
		}
		isDueToLostFrames := r.To.After(c.lossyFrom) && r.From.Before(c.lossyUntil) && r.Duration() < c.lossyUntil.Sub(c.lossyFrom)
		if !isDueToLostFrames && (!hasHappened || r.Duration() > actual+historyResolution) {
			found.add("%s was down for %v, but the history has %v", c, actual, r.Duration())
		}
	}
	return found
}

// omittedOutages complains if the history has less downtime than the client had.
func (c *client) omittedOutages(history overview.GroupHistory) (found complaints) {
	var actual, recorded time.Duration
	for _, o := range c.outages {
		if o.hadNoHolder || o.to.Sub(o.from) > statusDelay { // Nothing can notice a short outage of a host that keeps the address.
			actual += o.to.Sub(o.from)
		}
	}
	for _, r := range history.Outages {
		if r.StartUnknown {
			return nil // The history admits that it does not know the total.
		}
		recorded += r.Duration()
	}
	if recorded < actual-2*observeInterval {
		found.add("%s was down for %v, but the history has only %v", c, actual, recorded)
	}
	return found
}
