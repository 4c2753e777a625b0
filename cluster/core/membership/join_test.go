package membership

import (
	"testing"

	"vipd/storage"
)

// A member that lags behind the log may refuse a join that the others would accept, so a repeated join must be able to begin
// with any member. The chance that 100 joins miss one of three members is below 1e-17.
func TestJoinBeginsWithAnyMember(t *testing.T) {
	members := []storage.Peer{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	askedFirst := map[string]int{}
	for range 100 {
		joiner := NewJoiner(JoinerOptions{}, true)
		first := joiner.nextMember(members)
		askedFirst[first.Name]++
	}
	if len(askedFirst) != len(members) {
		t.Errorf("the joins began with %v, want each of the three members", askedFirst)
	}
}
