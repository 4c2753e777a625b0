package lab

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/e2e/poll"
)

// A lane delays, reorders and duplicates frames as configured.
func TestLane(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name    string
		transit Impairment
		draws   []int64 // per frame: reorder, jitter (unless reordered), duplicate, delay of the duplicate
		want    string
	}{
		{"delay", Impairment{Delay: 10 * ms}, []int64{0, 0, 0, 0, 0, 0, 0, 0, 0}, "a10 b11 c12"},
		{
			"jitter keeps the order", Impairment{Delay: 10 * ms, Jitter: 5 * ms},
			[]int64{0, int64(5 * ms), 0, 0, 0, 0, 0, 0, 0}, "a15 b15 c15",
		},
		{"overtaking", Impairment{Delay: 10 * ms, Reorder: 100}, []int64{100, 0, 0, 99, 0, 100, 0, 0}, "b1 a10 c12"},
		{
			"twice", Impairment{Delay: 10 * ms, Duplicate: 100},
			[]int64{0, 0, 99, int64(3 * ms), 0, 0, 100, 0, 0, 100}, "a10 b11 c12 a13",
		},
	} {
		start := time.Unix(1000, 0)
		l := lane{impairment: tt.transit, random: func(int64) int64 {
			n := tt.draws[0]
			tt.draws = tt.draws[1:]
			return n
		}}
		for i, name := range []string{"a", "b", "c"} {
			l.send([]byte(name), start.Add(time.Duration(i)*ms))
		}
		var got []string
		for at := time.Duration(0); at < 30*ms; at += ms {
			for _, data := range l.arrived(start.Add(at)) {
				got = append(got, fmt.Sprintf("%s%d", data, at/ms))
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// A lane drops frames beyond its capacity.
func TestLaneIsBounded(t *testing.T) {
	l := lane{impairment: Impairment{Delay: time.Second}, random: func(int64) int64 { return 999 }}
	for range maxInFlight + 10 {
		l.send(nil, time.Unix(1000, 0))
	}
	if got := len(l.arrived(time.Unix(2000, 0))); got != maxInFlight {
		t.Errorf("%d frames, want %d", got, maxInFlight)
	}
}

// A TCP connection over an impaired cable is slower but delivers all data. Partitions still apply to such a cable.
func TestImpair(t *testing.T) {
	l := New(t, Options{Hosts: 2})
	a, b := l.Hosts[0], l.Hosts[1]
	const delay = 30 * time.Millisecond
	if err := a.Impair(Impairment{Delay: delay, Jitter: delay / 3, Reorder: 100, Duplicate: 300}); err != nil {
		t.Fatal(err)
	}
	sent := bytes.Repeat([]byte("frames "), 1<<17)
	var received []byte
	took, err := forward(a, b, sent, &received)
	if err != nil {
		t.Fatal(err)
	}
	if took < delay { // The round trip takes twice the delay, unless one frame is reordered.
		t.Errorf("connected within %v", took)
	}
	if !slices.Equal(sent, received) {
		t.Errorf("the %d bytes received differ from the %d sent", len(received), len(sent))
	}
	if err := l.Partition([]*Host{a}, []*Host{b}); err != nil {
		t.Fatal(err)
	}
	if reaches(t, a, b) {
		t.Error("frames on a delayed cable cross the partition")
	}
	if err := l.Heal(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the delayed cable works again", func() bool { return reaches(t, a, b) })
	if err := a.Cut(); err != nil {
		t.Fatal(err)
	}
	if reaches(t, a, b) {
		t.Error("frames pass a delayed cable after Cut")
	}
	if err := a.Repair(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "repaired", func() bool { return reaches(t, a, b) })
	if _, err := l.Switch.nl.LinkByName("via-" + a.Name); err == nil {
		t.Error("the relay was not removed")
	}
}

// forward sends data from one host to the other, and returns how long it took to connect.
func forward(from, to *Host, data []byte, received *[]byte) (took time.Duration, err error) {
	var listener net.Listener
	if err := to.Do(func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(to.IPv4.Addr().String(), "4000"))
		return err
	}); err != nil {
		return 0, err
	}
	defer listener.Close()
	done := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			*received, err = io.ReadAll(conn)
		}
		done <- err
	}()
	var conn net.Conn
	begin := time.Now()
	if err := from.Do(func() (err error) {
		conn, err = net.DialTimeout("tcp", listener.Addr().String(), 10*time.Second)
		return err
	}); err != nil {
		return 0, err
	}
	took = time.Since(begin)
	if _, err := conn.Write(data); err != nil {
		return took, err
	}
	if err := conn.Close(); err != nil {
		return took, err
	}
	return took, <-done
}
