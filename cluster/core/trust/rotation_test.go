package trust

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
	"vipd/storage"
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

// A witness can make the leader take a host for a witness, and relay the call that carries the next keys to that host. The
// host would then accept signatures that anyone can make.
func TestHostRejectsTheKeysOfAWitness(t *testing.T) {
	dir, err := storage.Open(t.TempDir())
	check(t, err)
	defer dir.Close()
	id := storage.Identity{Node: "b", ClusterID: "cluster", Secret: NewSecret().Bytes()}
	check(t, dir.SaveIdentity(id))
	keyring, err := NewKeyring(KeyringOptions{
		Node: id.Node, Identity: id, Dir: dir, Log: slog.New(slog.DiscardHandler), Dial: dial,
		SetGossipKeys: func([]byte, ...[]byte) error { return nil },
	})
	check(t, err)
	next := NewSecret()
	keys, err := next.ForWitness(id.ClusterID, id.Node, 1)
	check(t, err)

	if err := keyring.Offer(keys, 1); !errors.Is(err, ErrWitnessKeys) {
		t.Errorf("got error %v, want %v", err, ErrWitnessKeys)
	}
	diff(t, "accepted secrets", 1, len(keyring.All()))
	check(t, keyring.Offer(next, 1))
	diff(t, "accepted secrets after a genuine offer", 2, len(keyring.All()))
}
