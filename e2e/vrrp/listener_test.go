package vrrp

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"vipd/vrrp"
)

// heard is an advert that the client's host received.
type heard struct {
	at       time.Time
	from     netip.Addr
	priority uint8
}

// ear records the multicast adverts on the segment.
type ear struct {
	*scenario
	mu   sync.Mutex
	list []heard
}

// listen records all IPv4 adverts until the test ends.
func (s *scenario) listen() *ear {
	s.Helper()
	return s.listenIn(false)
}

// listenIn is like listen, for either address family.
func (s *scenario) listenIn(ipv6 bool) *ear {
	s.Helper()
	e := &ear{scenario: s}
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
	go func() { done <- e.hear(conn) }()
	s.Cleanup(func() {
		conn.Close()
		if err := <-done; err != nil {
			s.Errorf("listen: %v", err)
		}
	})
	return e
}

func (e *ear) hear(conn *vrrp.Conn) error {
	for {
		p, err := conn.Receive()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		e.mu.Lock()
		e.list = append(e.list, heard{time.Now(), p.Src, p.Payload[2]})
		e.mu.Unlock()
	}
}

// since returns the adverts received since a time.
func (e *ear) since(at time.Time) []heard {
	e.mu.Lock()
	defer e.mu.Unlock()
	var list []heard
	for _, h := range e.list {
		if !h.at.Before(at) {
			list = append(list, h)
		}
	}
	return list
}

// unnoticed asserts that the cluster looked like one stable master since a time: a constant priority, no priority-0
// advert, no gap longer than pause, and the given number of changes of sender.
func (e *ear) unnoticed(at time.Time, priority uint8, pause time.Duration, changes int) {
	e.Helper()
	list := e.since(at)
	turns := 0
	for i, h := range list {
		if h.priority != priority {
			e.Errorf("%v advertised priority %d, want %d", h.from, h.priority, priority)
		}
		if i == 0 {
			continue
		}
		if gap := h.at.Sub(list[i-1].at); gap > pause {
			e.Errorf("no advert for %v before one of %v", gap, h.from)
		}
		if h.from != list[i-1].from {
			turns++
			e.Logf("%v advertises %v after the last advert of %v", h.from, h.at.Sub(list[i-1].at).Round(time.Millisecond), list[i-1].from)
		}
	}
	if turns != changes || len(list) == 0 {
		e.Errorf("the speaker changed %d times in %d adverts, want %d", turns, len(list), changes)
	}
}
