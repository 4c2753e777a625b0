package promise

import "slices"

// votersChange advances a change of the voters: it is appended to logs, committed by a new quorum, or learned.
func (x *explorer) votersChange() {
	if len(x.configs) == 1 {
		return
	}
	if x.now.config+1 < len(x.configs) && x.now.nextChangeAt <= now0 {
		x.nextVoters(x.configs[x.now.config+1])
	}
	newest := x.configs[x.now.config]
	for i := range x.voters {
		if x.now.voters[i].voters.Index < newest.Index {
			x.load()
			x.stepVoter(i, newest)
			x.happened("voter %d learns of the voters %v", i, newest.Names)
		}
	}
	for i := range x.clients {
		if x.now.clients[i].voters.Index < newest.Index {
			x.load()
			x.stepClient(i, newest)
			x.happened("client %d learns of the voters %v", i, newest.Names)
		}
	}
}

func (x *explorer) nextVoters(next VotersCommitted) {
	have := 0
	for i := range x.voters {
		switch v := x.now.voters[i]; {
		case !slices.Contains(next.Names, v.name):
		case v.logConfig >= next.Index:
			have++
		default:
			x.load()
			x.stepVoter(i, LogConfigured{next.Index})
			x.happened("voter %d has the voters %v in its log", i, next.Names)
		}
	}
	if have >= Quorum(len(next.Names)) {
		s := x.load()
		s.config++
		s.nextChangeAt = now0.Add(x.timing.PromiseDuration(x.timing.Lease))
		x.happened("the voters %v are committed", next.Names)
	}
}
