package wire

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/uptime"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"vipd/cluster/core/link"
	"vipd/cluster/core/promise"
)

var (
	same = cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{})

	four, six = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")

	samples = []Message{
		Renewal{Node: "node1", Request: promise.RenewRequest{
			LeaseID: 1 << 63, Previous: 2, Session: 3, Number: 300, Lease: 250 * time.Millisecond, Expiry: 1 << 50,
			ConfigIndex: 12, GrantsAcked: 7,
			Claims: promise.Changes[promise.Claim]{
				Upto: 6,
				List: []promise.Claim{{Address: four, Number: 5, Generation: 9, Rank: promise.Leave, Used: true}, {Address: six}},
			},
		}},
		Response{
			Voter: "node2", LeaseID: 1, Session: 3, Number: 300, Expiry: 1 << 50, ClaimsAcked: 6,
			Grants:      promise.Changes[promise.Grant]{Upto: 2, List: []promise.Grant{{Address: six, Number: 5, Vacant: true}}},
			Challengers: []promise.Claim{{Address: four, Number: 1, Generation: 10}},
		},
		Voters{To: 1, Voters: promise.VotersCommitted{Index: 12, Names: []string{"node1", "node2"}}},
		Report{Node: "node1", Incarnation: "r", Seq: 1, Body: []byte("{}")},
		Probe{Sender: link.Addresses{Gossip: []netip.AddrPort{netip.AddrPortFrom(six, 7956)}, PortDistance: -1}, Link: 2, SentAt: 3},
	}
)

func TestRoundTrip(t *testing.T) {
	for _, want := range samples {
		data := Marshal(want)
		got, err := Parse(data)
		if err != nil {
			t.Fatalf("parse %#v: %v", want, err)
		}
		clear(data) // the receiver reuses the buffer
		if diff := cmp.Diff(want, got, same); diff != "" {
			t.Errorf("after a round trip (-want +got):\n%s", diff)
		}
	}
}

// Different versions must interoperate, so the format is fixed, except that a newer version may append fields.
func TestFormat(t *testing.T) {
	request := Renewal{Node: "node1", Request: promise.RenewRequest{
		LeaseID: 5, Session: 3, Number: 300, Lease: 250 * time.Millisecond, Expiry: 6, ConfigIndex: 12, GrantsAcked: 7,
	}}
	data := []byte("\x01\x01\x92\xa5node1\x99\x05\x00\x03\xcd\x01\x2c\xd2\x0e\xe6\xb2\x80\x06\x0c\x92\x00\xc0\x07")
	if diff := cmp.Diff(data, Marshal(request), same); diff != "" {
		t.Errorf("encoded request (-want +got):\n%s", diff)
	}
	data[2]++ // the number of fields
	got, err := Parse(append(data, 1))
	if diff := cmp.Diff(Message(request), got, same); err != nil || diff != "" {
		t.Errorf("with another field: %v, (-want +got):\n%s", err, diff)
	}
}

func TestParseRejectsMalformedMessages(t *testing.T) {
	good := Marshal(samples[0])
	tests := []struct {
		name string
		data []byte
		want error
	}{
		{"empty", nil, ErrVersion},
		{"another version", append([]byte{9}, good[1:]...), ErrVersion},
		{"unknown kind", []byte{Version, 200}, ErrKind},
		{"truncated", good[:len(good)-1], ErrContent},
		{"length beyond the end", []byte{Version, 4, 0x91, 0xa9, 'x'}, ErrContent},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := Parse(tt.data); !errors.Is(err, tt.want) {
				t.Errorf("got error %v, want %v", err, tt.want)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	for _, m := range samples {
		f.Add(Marshal(m))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		first, err := Parse(data)
		if err != nil {
			return
		}
		second, err := Parse(Marshal(first))
		if err != nil {
			t.Fatalf("parse the encoding of %#v: %v", first, err)
		}
		if diff := cmp.Diff(first, second, same); diff != "" {
			t.Errorf("parse, marshal, parse differs (-first +second):\n%s", diff)
		}
	})
}

// Some networks drop fragments, which must not cost a node its lease.
func TestResponseFitsAFrame(t *testing.T) {
	timing := promise.Timing{Renew: 100 * time.Millisecond, Lease: time.Second}
	now := uptime.Instant(time.Hour)
	v := promise.NewVoter("node1", 1, 1<<62, timing, timing.Lease)
	v.Step(now, promise.Tick{})
	responsesTo := func(request promise.RenewRequest) (responses []Response) {
		for _, action := range v.Step(now, request) {
			if r, ok := action.(promise.RenewResponse); ok {
				responses = append(responses, Response(r))
			}
		}
		return responses
	}
	// The second client challenges the first, which has not acknowledged its grants yet.
	for _, id := range []promise.LeaseID{1 << 62, 1<<62 + 1} {
		claims := promise.Changes[promise.Claim]{Upto: 1}
		for i := range 2 * promise.PerDatagram {
			ip := netip.MustParseAddr(fmt.Sprintf("2001:db8::%d", i))
			claims.List = append(claims.List, promise.Claim{Address: ip, Number: 70_000, Generation: 70_000 + uint64(id%2)})
		}
		session := responsesTo(promise.RenewRequest{LeaseID: id, Number: 1})[0].Session
		for _, r := range responsesTo(promise.RenewRequest{LeaseID: id, Session: session, Number: 2, Lease: timing.Lease, Claims: claims}) {
			if size := len(Marshal(r)); size > 1400 {
				t.Errorf("a response with %d grants and %d challengers has %d bytes", len(r.Grants.List), len(r.Challengers), size)
			}
		}
	}
}
