package hold

// transition is a new role and what scripts are told about it.
type transition struct {
	Role       notifyRole
	Generation uint64 // of the newest assignment; with MASTER a fencing token, 0 if the group is held without a majority
	Reason     string
	// Priority is the node's effective priority for the group.
	Priority  int
	Addresses string // of the group, separated by blanks

	// Previous is the role of the last scripts that ran; empty: none did. Skipped is how many roles since then were
	// replaced before their scripts could run. The queue sets both.
	Previous notifyRole
	Skipped  int
}

// differs reports whether scripts have to run for t after they ran for told. A MASTER's serial counts, since it is a
// fencing token.
func (t transition) differs(told transition) bool {
	return t.Role != told.Role || t.Role == roleMaster && t.Generation != told.Generation
}

// queue decides which scripts of one group run next. It has no clock and starts nothing.
type queue struct {
	last    transition // the last one whose scripts have run, or are running
	wanted  transition // the newest one
	running bool
	skipped int
}

// add takes a role, and returns the transition whose scripts should run now, or nil. A group for which nothing ever
// ran gets no STOP.
func (q *queue) add(m transition) *transition {
	if !m.differs(q.wanted) || q.last.Role == "" && m.Role == roleStop {
		return nil
	}
	if q.wanted.differs(q.last) {
		q.skipped++
	}
	q.wanted = m
	return q.next()
}

// ended is called when the running scripts have ended. It returns the next transition, or nil.
func (q *queue) ended() *transition {
	q.running = false
	return q.next()
}

func (q *queue) next() *transition {
	if q.running || !q.wanted.differs(q.last) {
		return nil
	}
	m := q.wanted
	m.Previous, m.Skipped = q.last.Role, q.skipped
	q.last, q.running, q.skipped = m, true, 0
	return &m
}
