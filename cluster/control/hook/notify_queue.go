package hook

// queue orders the notify scripts of one group. It is a pure state machine.
//
// Only one transition runs at a time, and only the latest one waits. Slow scripts therefore cannot pile up, and the
// last script to run always receives the node's current role.
type queue struct {
	started transition // the last transition whose scripts were started
	latest  transition
	running bool
	skipped int
}

// add records the current role. It returns the transition whose scripts should start now, or nil.
func (q *queue) add(t transition) *transition {
	if t.role == roleStop && q.started.role == roleUnknown {
		return nil // there is nothing to undo
	}
	if t.role == roleMaster && q.latest.role == roleMaster {
		switch {
		case t.tokenPending:
			return nil // the log names a successor that has not taken over yet
		case q.latest.tokenPending:
			// The takeover has reached the log, which is no reason to run the scripts a second time.
			if !needsScripts(q.started, q.latest) {
				q.started = t
			}
			q.latest = t
			return nil
		}
	}
	if !needsScripts(q.latest, t) {
		return nil
	}
	if needsScripts(q.started, q.latest) {
		q.skipped++
	}
	q.latest = t
	return q.next()
}

// finished records that the running scripts have exited. It returns the next transition to start, or nil.
func (q *queue) finished() *transition {
	q.running = false
	return q.next()
}

func (q *queue) next() *transition {
	if q.running || !needsScripts(q.started, q.latest) {
		return nil
	}
	t := q.latest
	t.previous = q.started.role
	t.skipped = q.skipped
	q.started = t
	q.running = true
	q.skipped = 0
	return &t
}

// needsScripts reports whether scripts have to run for a change. That includes a new fencing token for a MASTER.
func needsScripts(from, to transition) bool {
	if from.role != to.role {
		return true
	}
	return to.role == roleMaster && from.generation != to.generation
}
