package lab

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"vipd/e2e/poll"
)

// Each kind of damage separates exactly the expected pairs of hosts. A ping needs both directions to succeed.
func TestDamage(t *testing.T) {
	l := New(t, Options{Hosts: 3})
	a := l.Hosts[0]
	b := l.Hosts[1]
	c := l.Hosts[2]
	all := []*Host{a, b, c, l.Client}
	type pair = [2]*Host
	tests := []struct {
		name   string
		damage func() error
		repair func() error
		broken []pair // either order
	}{
		{"cut", a.Cut, a.Repair, []pair{{a, b}, {a, c}, {a, l.Client}}},
		{"carrier", a.CutCarrier, a.Repair, []pair{{a, b}, {a, c}, {a, l.Client}}},
		{"inbound", a.CutInbound, a.Repair, []pair{{a, b}, {a, c}, {a, l.Client}}},
		{"outbound", a.CutOutbound, a.Repair, []pair{{a, b}, {a, c}, {a, l.Client}}},
		{"total loss", func() error { return a.DropFrames(1000) }, a.Repair, []pair{{a, b}, {a, c}, {a, l.Client}}},
		{"no loss", func() error { return a.DropFrames(0) }, a.Repair, nil},
		{"throttle", func() error { return a.Throttle(20_000) }, a.Repair, nil},
		{"partition", func() error { return l.Partition([]*Host{a}, []*Host{b, c}) }, l.Heal, []pair{{a, b}, {a, c}}},
		{
			"three sides", func() error { return l.Partition([]*Host{a}, []*Host{b}, []*Host{c}) },
			l.Heal, []pair{{a, b}, {a, c}, {b, c}},
		},
		{
			"client with a", func() error { return l.Partition([]*Host{a, l.Client}, []*Host{b}) },
			l.Heal, []pair{{a, b}, {l.Client, b}},
		},
		{"block", func() error { return l.Block(a, b) }, func() error { return l.Unblock(a, b) }, []pair{{a, b}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.damage(); err != nil {
				t.Fatal(err)
			}
			for i, from := range all {
				for _, to := range all[i+1:] {
					broken := false
					for _, p := range tt.broken {
						broken = broken || p == pair{from, to} || p == pair{to, from}
					}
					if !broken {
						poll.Until(t, fmt.Sprintf("%s reaches %s", from, to), func() bool { return reaches(t, from, to) })
					} else if reaches(t, from, to) {
						t.Errorf("%s reaches %s", from, to)
					}
				}
			}
			if err := tt.repair(); err != nil {
				t.Fatal(err)
			}
			// The kernel retries failed neighbour entries once per second.
			for i, from := range all {
				for _, to := range all[i+1:] {
					poll.Until(t, "the network is repaired", func() bool { return reaches(t, from, to) })
				}
			}
		})
	}
}

// Cut leaves the carrier up, and CutCarrier takes it down.
func TestCarrier(t *testing.T) {
	l := New(t, Options{Hosts: 1})
	h := l.Hosts[0]
	carrier := func() (c []byte) {
		t.Helper()
		out, err := h.Command(t.Context(), "ip", "-o", "link", "show", h.Interface).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return out
	}
	poll.Until(t, "connected at the start", func() bool { return reaches(t, h, l.Client) })
	if err := h.Cut(); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(carrier(), []byte("NO-CARRIER")) {
		t.Errorf("Cut removed the carrier: %s", carrier())
	}
	if err := h.CutCarrier(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "carrier lost", func() bool { return bytes.Contains(carrier(), []byte("NO-CARRIER")) })
	if err := h.Repair(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "carrier back", func() bool { return !bytes.Contains(carrier(), []byte("NO-CARRIER")) })
	poll.Until(t, "the client replies", func() bool { return reaches(t, h, l.Client) })
}

// A one-way cut still delivers frames in the other direction, as the receiver's counters show.
func TestOneWay(t *testing.T) {
	l := New(t, Options{Hosts: 2})
	a, b := l.Hosts[0], l.Hosts[1]
	// The first ping fills both neighbour caches.
	poll.Until(t, "connected at the start", func() bool { return reaches(t, a, b) })
	tests := []struct {
		name           string
		damage, repair func() error
		aToB, bToA     bool
	}{
		{"inbound of a", a.CutInbound, a.Repair, true, false},
		{"outbound of a", a.CutOutbound, a.Repair, false, true},
		{"block a to b", func() error { return l.Block(a, b) }, l.Heal, false, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.damage(); err != nil {
				t.Fatal(err)
			}
			if got := arrives(t, a, b); got != tt.aToB {
				t.Errorf("%s to %s arrives: %v, want %v", a, b, got, tt.aToB)
			}
			if got := arrives(t, b, a); got != tt.bToA {
				t.Errorf("%s to %s arrives: %v, want %v", b, a, got, tt.bToA)
			}
			if err := tt.repair(); err != nil {
				t.Fatal(err)
			}
			poll.Until(t, "repaired", func() bool { return reaches(t, a, b) && reaches(t, b, a) })
		})
	}
}

// arrives reports whether an echo request reaches its destination, whether or not the reply gets back.
func arrives(t *testing.T, from, to *Host) bool {
	t.Helper()
	before := echoRequestsIn(t, to)
	reaches(t, from, to)
	return echoRequestsIn(t, to) > before
}

func echoRequestsIn(t *testing.T, h *Host) int {
	t.Helper()
	var b []byte
	err := h.Do(func() (err error) {
		b, err = os.ReadFile("/proc/thread-self/net/snmp")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return snmpValue(t, b, "Icmp:", "InEchos")
}
