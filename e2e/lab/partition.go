package lab

import "slices"

// hostPair is the direction from one host to another.
type hostPair struct{ from, to *Host }

// Partition splits all networks atomically, so that hosts on different sides cannot reach each other. A host that is on
// no side, usually the client, still reaches every host. Each call replaces the previous partition.
func (l *Lab) Partition(sides ...[]*Host) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.split)
	for i, a := range sides {
		for _, b := range slices.Concat(sides[i+1:]...) {
			for _, h := range a {
				l.split[hostPair{h, b}] = true
				l.split[hostPair{b, h}] = true
			}
		}
	}
	return l.applyFilter()
}

// Block drops all frames from one host to another, in that direction only.
func (l *Lab) Block(from, to *Host) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocked[hostPair{from, to}] = true
	return l.applyFilter()
}

// Unblock undoes [Lab.Block].
func (l *Lab) Unblock(from, to *Host) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.blocked, hostPair{from, to})
	return l.applyFilter()
}

// DropBetweenHosts drops random frames between any two hosts, at a rate given in parts per thousand. The client's
// traffic is not affected.
func (l *Lab) DropBetweenHosts(perMille uint32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hostLoss = perMille
	return l.applyFilter()
}

// Heal removes the partition, all blocks and the loss between hosts.
// Cables stay damaged until [Port.Repair] is called.
func (l *Lab) Heal() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.split)
	clear(l.blocked)
	l.hostLoss = 0
	return l.applyFilter()
}
