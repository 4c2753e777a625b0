package promise_test

import (
	"net/netip"
	"reflect"
	"testing"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/wire"
	"vipd/e2e/frozen"
)

// Fields are encoded by position. All numbers differ, so that two fields cannot change places unnoticed.
func TestDatagramsOfFormerReleases(t *testing.T) {
	v4, v6 := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8::10")
	claims := []promise.Claim{{Address: v4, Number: 1, Generation: 2, Rank: 3, Used: true}, {Address: v6, Rank: promise.None, Yielding: true}}
	messages := map[string]wire.Message{
		"renew": wire.Renewal{Node: "a", Request: promise.RenewRequest{
			LeaseID: 4, Previous: 5, Session: 6, Number: 7, Lease: 8, Expiry: 9, ConfigIndex: 10, GrantsAcked: 11,
			Claims: promise.Changes[promise.Claim]{Upto: 12, List: claims},
		}},
		"response": wire.Response{
			Voter: "b", LeaseID: 13, Session: 14, Number: 15, Expiry: 16, ClaimsAcked: 17, Challengers: claims,
			Grants: promise.Changes[promise.Grant]{Upto: 18, List: []promise.Grant{{Address: v4, Number: 19, Vacant: true}}},
		},
		"voters":   wire.Voters{To: 20, Voters: promise.VotersCommitted{Index: 21, Names: []string{"a", "b", "w"}}},
		"report":   wire.Report{Node: "a", Incarnation: "first", Seq: 22, Body: []byte("report")},
		"progress": wire.Progress{Node: "a", Incarnation: "first", Seq: 23, Body: []byte("progress")},
	}
	write := func() []byte {
		datagrams := map[string][]byte{}
		for name, message := range messages {
			datagrams[name] = wire.Marshal(message)
		}
		return frozen.JSON(t, datagrams)
	}
	marker := frozen.Marker{Name: "MessageVersion", Value: wire.Version}
	frozen.Samples(t, "datagrams.json", marker, write, func(t *testing.T, sample []byte) {
		for name, datagram := range frozen.Parse[map[string][]byte](t, sample) {
			got, err := wire.Parse(datagram)
			frozen.Must(t, err)
			if reflect.TypeOf(got) != reflect.TypeOf(messages[name]) {
				t.Errorf("the datagram %s was taken for a %T", name, got)
			}
			frozen.Equal(t, "the datagram "+name, messages[name], got)
		}
	})
}
