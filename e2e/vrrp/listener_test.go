package vrrp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"vipd/vrrp"
)

// advert is an advert that the client's host received.
type advert struct {
	at       time.Time
	from     netip.Addr
	priority uint8
}

// listener records the multicast adverts on the segment.
type listener struct {
	*scenario
	mu   sync.Mutex
	list []advert
}

// listen records all IPv4 adverts until the test ends.
func (s *scenario) listen() *listener {
	s.Helper()
	return s.listenIn(false)
}

// listenIn is like listen, for either address family.
func (s *scenario) listenIn(ipv6 bool) *listener {
	s.Helper()
	l := &listener{scenario: s}
	client := s.Lab.Client
	var conn *vrrp.Conn
	s.Must(client.Do(func() error {
		source, err := vrrp.SourceAddress(client.Interface, ipv6, nil)
		if err != nil {
			return err
		}
		conn, err = vrrp.Listen(vrrp.ConnConfig{Interface: client.Interface, VRID: 51, Source: source})
		return err
	}))
	done := make(chan error, 1)
	go func() { done <- l.record(conn) }()
	s.Cleanup(func() {
		conn.Close()
		if err := <-done; err != nil {
			s.Errorf("listen: %v", err)
		}
	})
	return l
}

func (l *listener) record(conn *vrrp.Conn) error {
	for {
		p, err := conn.Receive()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		l.mu.Lock()
		l.list = append(l.list, advert{time.Now(), p.Src, p.Payload[2]})
		l.mu.Unlock()
	}
}

// since returns the adverts received since a time.
func (l *listener) since(at time.Time) []advert {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []advert
	for _, h := range l.list {
		if !h.at.Before(at) {
			list = append(list, h)
		}
	}
	return list
}

// checkStableMaster asserts that the cluster looked like one stable master since a time: a constant priority, no priority-0
// advert, no gap longer than pause, and the given number of changes of sender.
func (l *listener) checkStableMaster(at time.Time, priority uint8, maxGap time.Duration, changes int) {
	l.Helper()
	list := l.since(at)
	senderChanges := 0
	for i, h := range list {
		if h.priority != priority {
			l.Errorf("%v advertised priority %d, want %d", h.from, h.priority, priority)
		}
		if i == 0 {
			continue
		}
		if gap := h.at.Sub(list[i-1].at); gap > maxGap {
			l.Errorf("no advert for %v before one of %v", gap, h.from)
		}
		if h.from != list[i-1].from {
			senderChanges++
			l.Logf("%v advertises %v after the last advert of %v",
				h.from, h.at.Sub(list[i-1].at).Round(time.Millisecond), list[i-1].from)
		}
	}
	if senderChanges != changes || len(list) == 0 {
		l.Errorf("the sender changed %d times in %d adverts, want %d", senderChanges, len(list), changes)
	}
}

// takeover waits for an advert with a priority other than the given one, and returns the gap since the old master's last.
func (l *listener) takeover(priority uint8) (gap time.Duration) {
	l.Helper()
	l.Await("another router advertises", func(context.Context) error {
		list := l.since(time.Time{})
		for i := len(list) - 1; i > 0; i-- {
			if list[i-1].priority == priority && list[i].priority != priority {
				gap = list[i].at.Sub(list[i-1].at)
				return nil
			}
		}
		return errors.New("no such advert yet")
	})
	return gap
}

// checkReceived returns nil if an advert with the given priority has been received.
func (l *listener) checkReceived(priority uint8) error {
	for _, h := range l.since(time.Time{}) {
		if h.priority == priority {
			return nil
		}
	}
	return errors.New("no such advert yet")
}

func (l *listener) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = nil
}

// awaitNoAdverts waits until no advert has arrived for d.
func (l *listener) awaitNoAdverts(d time.Duration) {
	l.Helper()
	l.Await("the adverts stop", func(context.Context) error {
		if len(l.since(time.Now().Add(-d))) > 0 {
			return errors.New("received an advert")
		}
		return nil
	})
}
