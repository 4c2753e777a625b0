package promise

import "slices"

// votersChange advances a change of the voters: it is appended to logs, committed by a new quorum, or learned.
func (x *explorer) votersChange() {
	if len(x.configs) == 1 {
		return
	}
	if x.now.config+1 < len(x.configs) && x.now.waited <= now0 {
		x.nextVoters(x.configs[x.now.config+1])
	}
	newest := x.configs[x.now.config]
	for i := range x.voters {
		if x.now.voters[i].voters.Index < newest.Index {
			x.load()
			x.votes(i, newest)
			x.happened("voter %d learns of the voters %v", i, newest.Names)
		}
	}
	for i := range x.members {
		if x.now.members[i].voters.Index < newest.Index {
			x.load()
			x.acts(i, newest)
			x.happened("member %d learns of the voters %v", i, newest.Names)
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
			x.votes(i, LogConfigured{next.Index})
			x.happened("voter %d has the voters %v in its log", i, next.Names)
		}
	}
	if have >= quorum(len(next.Names)) {
		s := x.load()
		s.config++
		s.waited = now0.Add(x.timing.PromiseDuration(x.timing.Lease))
		x.happened("the voters %v are committed", next.Names)
	}
}
