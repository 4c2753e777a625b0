package trust

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
)

func TestFollow(t *testing.T) {
	view := func(index uint64, trust state.Trust) *state.State { return &state.State{Index: index, Trust: trust} }
	offered := state.Trust{Rotation: &state.Rotation{Phase: state.PhaseOffer, Next: "new"}}
	used := state.Trust{Rotation: &state.Rotation{Phase: state.PhaseUse, Next: "new"}}
	ended := state.Trust{Current: "new"}
	has := Fingerprints{Current: "old", Next: "new", Since: 10}
	for _, tt := range []struct {
		name string
		view *state.State
		held Fingerprints
		want Fingerprints
	}{
		{"nothing", view(5, state.Trust{}), Fingerprints{Current: "old"}, Fingerprints{Current: "old"}},
		{"offered", view(11, offered), has, has},
		{"view predates the offer", view(9, state.Trust{}), has, has},
		{
			"another offered in its place",
			view(12, state.Trust{Rotation: &state.Rotation{Phase: state.PhaseOffer, Next: "newer"}}), has,
			Fingerprints{Current: "old"},
		},
		{"used", view(12, used), has, Fingerprints{Current: "new", Since: 10, Former: "old"}},
		{
			"already in use, view still in the offer phase", view(11, offered),
			Fingerprints{Current: "new", Since: 10, Former: "old"},
			Fingerprints{Current: "new", Since: 10, Former: "old"},
		},
		{"used by the others", view(12, used), Fingerprints{Current: "old"}, Fingerprints{Current: "old"}},
		{"ended", view(13, ended), Fingerprints{Current: "new", Since: 10, Former: "old"}, Fingerprints{Current: "new"}},
		{"ended, and this node missed the phase before", view(13, ended), has, Fingerprints{Current: "new"}},
		{"ended, and this node missed all", view(13, ended), Fingerprints{Current: "old"}, Fingerprints{Current: "old"}},
	} {
		if diff := cmp.Diff(tt.want, FollowRotation(tt.view, tt.held)); diff != "" {
			t.Errorf("%s (-want +got)\n%s", tt.name, diff)
		}
	}
}
