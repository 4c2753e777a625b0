package probe

import "time"

// send sends the requests that are due.
func (l *loop) send(now int64) {
	l.main.due(now, func(i int) {
		t := l.targets[i]
		l.resolve(t, noTarget)
		if t.learned {
			l.echo(t, Echo, noTarget)
		} else {
			// A client without a neighbour entry sends nothing, so the request counts as lost.
			l.count(t, Echo)
		}
	})
	l.census.due(now, func(i int) {
		l.round++
		for h := range l.known {
			l.ask(l.targets[i], uint16(h))
		}
	})
}

// ask sends the census requests to one host.
func (l *loop) ask(t *target, host uint16) {
	l.echo(t, CensusEcho, host)
	l.resolve(t, host)
}

func (l *loop) echo(t *target, s Stream, host uint16) {
	mac := t.believed
	if host != noTarget {
		mac = l.macs[host]
	}
	l.seq++
	p := payload{session: l.session, addr: t.index, target: host, stream: s, sent: time.Now().UnixNano()}
	p.round = l.round
	if s == Echo {
		t.echoes++
		p.round = t.echoes
	}
	l.transmit(t.echoTo(mac, l.seq, p))
	l.count(t, s)
}

// resolve sends an ARP request or neighbour solicitation, either to one host or to all.
func (l *loop) resolve(t *target, host uint16) {
	everybody := host == noTarget
	var spare int
	var mac [6]byte
	stream := Resolve
	if everybody {
		t.round[0] = (t.round[0] + 1) % broadcastSpares
		spare = t.round[0]
	} else {
		// All requests of a census round use the same sender address. The replies differ by their source MAC address.
		if host == 0 {
			t.round[1] = (t.round[1] + 1) % censusSpares
		}
		spare, mac, stream = broadcastSpares+t.round[1], l.macs[host], CensusResolve
	}
	// The time of a census round's first request stands for the whole round.
	if everybody || host == 0 {
		t.resolveAt[spare] = time.Now().UnixNano()
	}
	l.transmit(t.resolveTo(mac, spare, everybody))
	l.count(t, stream)
}

func (l *loop) transmit(frame []byte) {
	l.sent++
	if l.capture != nil {
		l.capture.add(frame, time.Now().UnixNano())
	}
	if l.ring.send(frame) != nil {
		l.refused++
	}
}

func (l *loop) count(t *target, s Stream) {
	l.rec.update(func(r *Recording) { r.Sent[t.index][s]++ })
}

// receive processes the frames that have arrived.
func (l *loop) receive() {
	l.received += l.ring.each(func(frame []byte, at int64) {
		if l.capture != nil {
			l.capture.add(frame, at)
		}
		s := parse(frame)
		i, watched := l.byAddr[s.addr]
		if s.kind == nothing || !watched {
			return
		}
		t := l.targets[i]
		switch s.kind {
		case announcement:
			l.rec.add(Event{Received: at, Addr: t.index, Host: l.rec.host(s.mac), Announcement: true})
			t.learn(s.claimed, at)
		case echoReply:
			if s.echo.session == l.session && s.echo.addr == t.index && s.echo.stream < streams {
				reply := Event{Received: at, Sent: s.echo.sent, Stream: s.echo.stream}
				if reply.Stream == Echo {
					reply.Sequence = s.echo.round
				} else {
					reply.Round = s.echo.round
				}
				l.answer(t, s, reply, s.echo.target)
			}
		case resolveReply:
			if spare, ours := t.spareOf[s.to]; ours && t.resolveAt[spare] != 0 {
				l.resolved(t, s, spare, at)
			}
		}
	})
}

func (l *loop) resolved(t *target, s sighting, spare int, at int64) {
	e := Event{Received: at, Sent: t.resolveAt[spare], Stream: Resolve}
	if spare >= broadcastSpares {
		e.Stream = CensusResolve
	}
	if !t.learned || at-t.answered > int64(l.options.Relearn) {
		t.learn(s.claimed, at)
	}
	l.answer(t, s, e, noTarget)
}

// learn updates the emulated neighbour cache.
func (t *target) learn(mac [6]byte, at int64) {
	if t.believed != mac || !t.learned {
		t.answered = at
	}
	t.believed, t.learned = mac, true
}

// answer records a reply. It attributes the reply by its source MAC address or, if that is a virtual one, to the host
// that was queried.
func (l *loop) answer(t *target, s sighting, e Event, asked uint16) {
	e.Addr, e.Host = t.index, l.rec.host(s.mac)
	virtual := l.rec.virtual(e.Host)
	if virtual && int(asked) < l.known {
		e.Host, virtual = asked, false
	}
	l.rec.add(e)
	if e.Stream == Echo {
		t.answered = max(t.answered, e.Received)
	}
	if virtual {
		return
	}
	if t.lastAt != 0 && t.lastHost != e.Host && e.Received-t.lastAt < int64(l.options.Window) {
		l.confirm(t, e.Received)
	}
	t.lastHost, t.lastAt = e.Host, e.Received
}

// confirm sends an extra census round right after a change of holder. It shows whether the former holder still replies.
func (l *loop) confirm(t *target, at int64) {
	if at-t.confirmingSince > int64(l.options.Window) {
		t.confirmingSince = at
		t.confirmations = 0
	}
	if t.confirmations == maxConfirmations {
		return
	}
	t.confirmations++
	l.round++
	for host := range l.known {
		l.echo(t, CensusEcho, uint16(host))
	}
}
