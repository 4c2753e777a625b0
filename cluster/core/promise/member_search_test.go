package promise

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"vipd/e2e/need"
)

// memberSearch is a log, and the faults that may strike at any moment while it is being committed.
type memberSearch struct {
	name      string
	log       []logEntry
	committed int // the last entry that is committed at the start
	faults    []memberEvent
	maxFaults int  // the default is 1
	extends   bool // the holder may ask for a restart-hold
	cancels   bool // and it may cancel that
	forgets   bool // the log may forget a lease that is still in use
}

// memberEvent is something that can happen in the model. It returns false if it cannot happen in this state.
type memberEvent struct {
	name  string
	apply func(*memberWorld) bool
}

// always is an event that can happen in every state.
func always(name string, apply func(*memberWorld)) memberEvent {
	return memberEvent{name, func(w *memberWorld) bool { apply(w); return true }}
}

// when is an event with a condition.
func when(name string, isPossible func(*memberWorld) bool, apply func(*memberWorld)) memberEvent {
	return memberEvent{name, func(w *memberWorld) bool { return isPossible(w) && always(name, apply).apply(w) }}
}

// The faults.
var (
	voterReboots = always("the voter reboots", func(w *memberWorld) {
		w.voters[0].follower = follower{replayTo: w.voters[0].seen}
		w.startVoter(0, nil)
	})
	voterRollsBack = always("the voter boots from a disk that was rolled back", func(w *memberWorld) {
		w.voters[0] = &modelVoter{disk: w.log[0].lease}
		w.startVoter(0, nil)
	})
	voterReplays = when("the voter restarts, and replays its log", func(w *memberWorld) bool { return w.voters[0].voter != nil },
		func(w *memberWorld) {
			w.voters[0].follower = follower{replayTo: w.voters[0].seen}
			w.startVoter(0, new(w.voters[0].voter.State()))
		})
	voterIsReplaced = always("the voter learns that a copy of it is registered", func(w *memberWorld) {
		w.voters[0].process = OtherProcess
		w.voterFollows(0)
		w.endWithinALease()
	})
	voterFindsRollback = always("the voter learns that its disk was rolled back", func(w *memberWorld) {
		w.voters[0].isKnownAsLost = true
		w.endWithinALease()
	})
	holderReplays   = always("the holder restarts, and replays its log", func(w *memberWorld) { w.startHolder(follower{0, w.holder.seen}) })
	holderRollsBack = always("the holder boots from a disk that was rolled back", func(w *memberWorld) { w.startHolder(follower{}) })
)

// The conditions for appending an entry.

func wantsExtension(w *memberWorld) bool { return w.holder.extendUntil != 0 }

func isOrdinary(w *memberWorld) bool {
	h, view := w.holder, w.newest()
	return view.Longest.Classify(holderName, view.Timing, h.LatestExpiry().Sub(w.now), w.now.Before(h.extendUntil)) == Ordinary
}

func mayDeclareFailed(w *memberWorld) bool {
	return w.committed == w.appended && !w.extensions.Has(w.now, w.newest(), holderName)
}

func mayChangeVoters(w *memberWorld) bool {
	return w.delay.IsOver(w.now, w.newest(), 1, w.log[w.appended].config)
}

// logOf returns a log that begins with the voter v0 and a lease. Each change makes the next entry from the previous one.
func logOf(lease time.Duration, changes ...func(*logEntry)) []logEntry {
	log := []logEntry{{voters: []string{"v0"}, config: 1, lease: lease, holder: Member, entry: OwnEntry}}
	for _, change := range changes {
		next := log[len(log)-1]
		next.isDue = nil
		change(&next)
		log = append(log, next)
	}
	return log
}

func setLease(lease time.Duration) func(*logEntry) { return func(e *logEntry) { e.lease = lease } }
func setHolder(m Membership) func(*logEntry)       { return func(e *logEntry) { e.holder = m } }
func setEntry(entry Entry) func(*logEntry)         { return func(e *logEntry) { e.entry = entry } }

func shortenLease(lease time.Duration) func(*logEntry) {
	return func(e *logEntry) {
		e.slower = e.lease
		e.lease = lease
	}
}

// confirmProfile is the holder's confirmation of the profile in the previous entry.
func confirmProfile(e *logEntry) {
	e.slower = 0
	e.isDue = func(w *memberWorld) bool { return w.holder.seen == w.appended && isOrdinary(w) }
}

func extend(e *logEntry) {
	e.extension = longLease
	e.isDue = wantsExtension
}

func endExtension(isDue func(*memberWorld) bool) func(*logEntry) {
	return func(e *logEntry) {
		e.extension = 0
		e.isDue = isDue
	}
}

func setVoters(names ...string) func(*logEntry) {
	return func(e *logEntry) {
		e.voters = names
		e.config++
		e.isDue = mayChangeVoters
	}
}

var memberSearches = []memberSearch{
	{name: "a voter is rolled back", log: logOf(fastLease, setLease(longLease)), faults: []memberEvent{voterRollsBack}},
	{
		name: "a restart-hold ends", log: logOf(fastLease, extend, endExtension(isOrdinary)), extends: true,
		faults: []memberEvent{voterRollsBack},
	},
	{name: "a node fails during its restart-hold", log: logOf(fastLease, extend, endExtension(mayDeclareFailed)), extends: true},
	{
		name: "the log forgets a restart-hold", log: logOf(fastLease, extend, endExtension(nil)), extends: true, forgets: true,
		faults: []memberEvent{voterReboots},
	},
	{name: "the holder is rolled back", log: logOf(longLease, setLease(lanLease)), committed: 1, faults: []memberEvent{holderRollsBack}},
	{
		name: "the logs are replayed", log: logOf(longLease, setLease(fastLease)), committed: 1, extends: true,
		faults: []memberEvent{holderReplays, voterReplays}, maxFaults: 2,
	},
	{
		name: "a faster profile is confirmed", log: logOf(longLease, shortenLease(fastLease), confirmProfile),
		faults: []memberEvent{voterRollsBack},
	},
	{name: "the holder is removed", log: logOf(lanLease, setHolder(Leaving), setHolder(Stranger))},
	{name: "the holder is a copy", log: logOf(lanLease, setEntry(OtherAddress)), committed: 1},
	{name: "another node joins under the holder's name", log: logOf(lanLease, setEntry(OtherDirectory))},
	{name: "a voter is not itself", log: logOf(lanLease), faults: []memberEvent{voterIsReplaced, voterFindsRollback}},
	{name: "a voter is replaced", log: logOf(longLease, setVoters("v0", "v1"), setVoters("v1"))},
}

var longMemberSearches = []memberSearch{
	{
		name: "a voter reboots twice during a restart-hold", log: logOf(fastLease, extend, endExtension(nil)), extends: true, forgets: true,
		faults: []memberEvent{voterReboots}, maxFaults: 2,
	},
	{
		name: "a restart-hold ends between two changes", extends: true, cancels: true,
		log: logOf(lanLease, extend, setVoters("v0", "v1"), endExtension(isOrdinary), setVoters("v1")),
	},
	{
		name: "a voter reboots between two changes", log: logOf(lanLease, setVoters("v0", "v1"), setVoters("v1")),
		faults: []memberEvent{voterReboots},
	},
}

// However the members lag behind the log, no order of events lets the holder serve beyond what the voters reserve for it.
func TestEveryOrderOfTheLog(t *testing.T)     { searchAll(t, memberSearches) }
func TestLongEveryOrderOfTheLog(t *testing.T) { searchAll(t, longMemberSearches) }

func searchAll(t *testing.T, searches []memberSearch) {
	need.Time(t)
	for _, s := range searches {
		t.Run(s.name, s.explore)
	}
}

// explore visits all states, breadth first.
func (s memberSearch) explore(t *testing.T) {
	type path struct {
		world    *memberWorld
		event    string
		previous *path
	}
	events := s.events()
	first := newMemberWorld(s.log, s.committed, s.voters())
	seen := map[string]bool{first.key(): true}
	wasServed := false
	for queue := []*path{{world: first}}; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if problem := p.world.problem(!s.forgets); problem != "" {
			var trace []string
			for ; p.previous != nil; p = p.previous {
				trace = slices.Insert(trace, 0, p.event)
			}
			t.Fatalf("%s after these events:\n%s", problem, strings.Join(trace, "\n"))
		}
		wasServed = wasServed || (p.world.holder.addresses[x1].held && p.world.appended == len(s.log)-1)
		next := p.world.clone()
		for _, event := range events {
			if !event.apply(next) {
				continue
			}
			if key := next.key(); !seen[key] {
				seen[key] = true
				queue = append(queue, &path{next, event.name, p})
			}
			next = p.world.clone()
		}
		p.world = nil
	}
	if mayServe := s.log[s.committed].entry == OwnEntry; wasServed != mayServe {
		t.Errorf("the holder served with the whole log appended: %t, want %t", wasServed, mayServe)
	}
	t.Logf("explored all %d states", len(seen))
}

// voters returns how many nodes vote at some time.
func (s memberSearch) voters() (n int) {
	for _, e := range s.log {
		n = max(n, len(e.voters))
	}
	return n
}

func (s memberSearch) events() []memberEvent {
	events := []memberEvent{
		always("time passes", (*memberWorld).passTime),
		when("the leader appends an entry", func(w *memberWorld) bool {
			return w.appended+1 < len(w.log) && (w.log[w.appended+1].isDue == nil || w.log[w.appended+1].isDue(w))
		}, func(w *memberWorld) { w.appended++ }),
		when("an entry is committed", (*memberWorld).mayCommit, func(w *memberWorld) {
			w.committed++
			w.leaderFollows()
		}),
		when("the holder applies an entry", func(w *memberWorld) bool { return w.holder.seen < w.committed }, func(w *memberWorld) {
			w.holder.seen++
			w.holderFollows()
		}),
		when("the holder asks for a restart-hold", func(w *memberWorld) bool { return s.extends && !wantsExtension(w) },
			func(w *memberWorld) {
				w.holder.extendUntil = w.now.Add(longLease)
				w.holderFollows()
			}),
		when("the holder cancels its restart-hold", func(w *memberWorld) bool { return s.cancels && w.now.Before(w.holder.extendUntil) },
			func(w *memberWorld) {
				w.holder.extendUntil = w.now
				w.holderFollows()
			}),
	}
	if s.voters() > 1 {
		events = append(events, always("the holder renews with all voters", func(w *memberWorld) { w.renew(0, 1) }))
	}
	for i := range s.voters() {
		events = append(events, voterEvents(i)...)
	}
	for _, fault := range s.faults {
		events = append(events, memberEvent{fault.name, func(w *memberWorld) bool {
			if w.faults == max(s.maxFaults, 1) || !fault.apply(w) {
				return false
			}
			w.faults++
			return true
		}})
	}
	return events
}

func voterEvents(i int) []memberEvent {
	name := voterName(i)
	return []memberEvent{
		always("the holder renews with "+name, func(w *memberWorld) { w.renew(i) }),
		when(name+" stores a change of the voters", func(w *memberWorld) bool {
			return w.log[w.voters[i].stored].config < w.log[w.appended].config
		}, func(w *memberWorld) { w.voters[i].stored = w.appended }),
		when(name+" applies an entry", func(w *memberWorld) bool { return w.voters[i].seen < w.committed }, func(w *memberWorld) {
			v := w.voters[i]
			v.seen++
			v.stored = max(v.stored, v.seen)
			w.voterFollows(i)
		}),
		when(name+" is registered", func(w *memberWorld) bool { return w.voters[i].registration == Unregistered },
			func(w *memberWorld) { w.register(i) }),
	}
}

// clone copies everything but the log, which never changes.
func (w *memberWorld) clone() *memberWorld {
	withoutLog := *w
	withoutLog.log = nil
	c := deepCopy(reflect.ValueOf(&withoutLog), map[unsafe.Pointer]reflect.Value{}).Interface().(*memberWorld)
	c.log = w.log
	return c
}
