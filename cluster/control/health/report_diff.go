package health

import (
	"maps"
	"reflect"
	"slices"
)

// Reports change all the time, and most changes affect no component. The functions in this file tell the kinds apart,
// so that a change wakes only the components that depend on it.

// isRoutine reports whether r differs from the node's previous report only in how far the node has followed the log,
// and in durations that grow by themselves. Such a report can wait for the next tick; otherwise every command would
// make every node report to all others.
//
// Reaching votersIndex, the index of the newest voter configuration, is not routine: the leader waits for that.
func (r Report) isRoutine(previous Report, votersIndex uint64) bool {
	reachedVoters := previous.Applied < votersIndex && r.Applied >= votersIndex
	return !reachedVoters && reflect.DeepEqual(r.withoutRoutine(), previous.withoutRoutine())
}

// hasSameHealth reports whether r and previous are equivalent for placement. They may still differ in the node's
// progress in carrying out decisions, and in the output of its checks.
func (r Report) hasSameHealth(previous Report) bool {
	return reflect.DeepEqual(r.withoutProgress(), previous.withoutProgress())
}

// withOtherHellos returns the peers whose hellos have become or ceased to be late or lossy. Only those have to know at once. On a
// busy network, all hosts would otherwise tell each other about every late one, and so make more of them late.
func (r Report) withOtherHellos(previous Report) (peers []string) {
	for _, pair := range [][2]*Report{{&r, &previous}, {&previous, &r}} {
		one, other := pair[0], pair[1]
		for iface, late := range one.LateHellos {
			isInBoth := func(peer string) bool { return slices.Contains(other.LateHellos[iface], peer) }
			peers = append(peers, slices.DeleteFunc(slices.Clone(late), isInBoth)...)
		}
		for iface, lossy := range one.LossyHellos {
			for peer := range lossy {
				if _, isInBoth := other.LossyHellos[iface][peer]; !isInBoth {
					peers = append(peers, peer)
				}
			}
		}
	}
	return peers
}

func (r Report) withoutRoutine() Report {
	r.Applied = 0
	r.Disk.Write = 0
	r.LateHellos, r.LossyHellos = nil, nil // See withOtherHellos.
	r.Released = nil                       // It is sent with the change of Holds.
	r.IsolatedOn = maps.Clone(r.IsolatedOn)
	for iface := range r.IsolatedOn {
		r.IsolatedOn[iface] = 0
	}
	r.AttachFailed = maps.Clone(r.AttachFailed)
	for group, failure := range r.AttachFailed {
		failure.For = 0
		r.AttachFailed[group] = failure
	}
	r.Checks = maps.Clone(r.Checks)
	for name, status := range r.Checks {
		status.FailingFor = 0
		r.Checks[name] = status
	}
	r.ServiceFailures = maps.Clone(r.ServiceFailures)
	for group, failure := range r.ServiceFailures {
		r.ServiceFailures[group] = ServiceFailure{Why: failure.Why}
	}
	r.Blackholed = maps.Clone(r.Blackholed)
	for group, blackhole := range r.Blackholed {
		blackhole.For = min(blackhole.For, 1) // whether the group is unreachable is not routine
		r.Blackholed[group] = blackhole
	}
	return r
}

func (r Report) withoutProgress() Report {
	r = r.withoutRoutine()
	r.SpecIndex = 0
	r.Holds = nil
	r.Routers = nil
	r.NoOutsideMaster = nil
	r.ServiceFailures = nil
	r.NeighborTests = nil
	r.Frames = nil
	r.ScriptDigests = nil
	r.DeadLinks = nil
	r.Paused = false
	r.StartupWait = false
	for name, status := range r.Checks {
		status.Text = ""
		r.Checks[name] = status
	}
	return r
}
