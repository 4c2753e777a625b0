package world

import (
	"math/bits"
	"slices"
	"time"
)

// Each event names its row of the table. This file has every case in which a trial counts another row, or more than one.

// rows returns the rows whose sum a trial may cost the groups that it touches.
func (tr trial) rows() (rows []row) {
	for i, s := range tr.strikes {
		rows = append(rows, tr.rowOf(i))
		// Nothing but the group itself can test a port that drops it, or a service that works nowhere.
		if s.row == filteredPort || (s.row == failedCheck && s.hits == everyone && tr.setup.uses("about: service")) {
			rows = append(rows, slices.Repeat([]row{s.row}, tr.retests(i))...)
		}
	}
	return rows
}

// rowOf returns what kind of event a strike is in this trial.
func (tr trial) rowOf(strike int) row {
	s, first, isPair := tr.strikes[strike], tr.strikes[0], len(tr.strikes) > 1
	switch {
	case s.name == fullDisk.name && (isPair || tr.setup.Hosts == 2 || tr.setup.uses("about: role")):
		return comeback // No other host may be able to serve while the daemon restarts.
	case s.name == pathCut.name && first.lasts < time.Second && (strike == 0 || first.row == deadPort || first.deafens()):
		return failover // Nobody can know of the cut while the other event is handled, so a handover may count on the path.
	case s.name == splitPair.name && isPair && tr.strikes[1-strike].row != harmless:
		return splitFailure // Neither holder can learn that the other has failed.
	case s.row == failover && tr.setup.uses(fallsBack):
		return fallback // One failure costs two hosts their quorum.
	case s.row == deadPort && isPair && tr.setup.losesBothLinks(tr.strikes[0], tr.strikes[1]):
		return fallback // The probes need a link to compare their results.
	}
	return s.row
}

// retests returns how often vipd may test the victim of a strike again, by giving it the group, before the strike is repaired.
func (tr trial) retests(strike int) int {
	lasts := time.Duration(len(tr.strikes)-1-strike) * recoveryTime
	for _, s := range tr.strikes[strike:] {
		lasts += s.lasts
	}
	return bits.Len(uint(lasts/damping+1)) - 1 // The wait doubles each time.
}

// losesBothLinks reports whether two strikes hit both networks of a pair that then has only VRRP left.
func (s everydaySetup) losesBothLinks(first, second strike) bool {
	return s.Hosts == 2 && s.uses(fallsBack) && first.network != "" && second.network != "" && first.network != second.network
}
