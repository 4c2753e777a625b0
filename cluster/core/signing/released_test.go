package signing

import (
	"bytes"
	"os"
	"reflect"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/spec"
	"vipd/e2e/frozen"
	"vipd/storage"
)

// A signature covers the JSON encoding of the groups and checks, which therefore cannot change. A host that disagreed
// about it would reject its cluster's specification.
func TestSignaturesOfFormerReleases(t *testing.T) {
	const cluster = "c1"
	keyring, err := trust.NewKeyring(trust.KeyringOptions{
		Node: "a", Identity: storage.Identity{ClusterID: cluster, Secret: []byte("the secret of the released tests")},
	})
	frozen.Must(t, err)

	write := func() []byte {
		text, err := os.ReadFile("../../spec/testdata/every_key.yaml")
		frozen.Must(t, err)
		parsed, err := spec.Parse("every_key.yaml", text)
		frozen.Must(t, err)
		signature := state.Signature{
			Serial: 7, SpentTokens: []string{"first", "second"}, Revisions: []state.RevisionDigest{{Index: 3, SHA256: "ab"}},
		}
		signed := message(cluster, digestOf(state.SpecificationOf(parsed.Groups, parsed.Checks)), signature)
		signature.MACs = map[string][]byte{keyring.Current().Fingerprint(): keyring.Current().SpecificationMAC(signed)}
		for field, value := range reflect.ValueOf(signature).Fields() {
			if value.IsZero() {
				t.Errorf("set %s in the signature of this test, so that the sample covers it", field.Name)
			}
		}
		set := state.SetGroups{Groups: parsed.Groups, Checks: parsed.Checks, Sign: state.Sign{Signature: signature}}
		view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), state.Command{SetGroups: &set})
		var snapshot bytes.Buffer
		frozen.Must(t, view.Encode(&snapshot))
		return snapshot.Bytes()
	}
	marker := frozen.Marker{Name: "state.CommandVersion", Value: state.CommandVersion}
	frozen.Samples(t, "snapshot.json", marker, write, func(t *testing.T, snapshot []byte) {
		// The directory is empty, because a host does not check the signature of the specification that it has saved.
		isAccepted := func(snapshot []byte) bool {
			dir, err := storage.Open(t.TempDir())
			frozen.Must(t, err)
			defer dir.Close()
			committed, err := state.Decode(bytes.NewReader(snapshot))
			frozen.Must(t, err)
			verifier := NewVerifier(VerifierOptions{OriginalID: cluster, Keyring: keyring, Dir: dir, Log: clustertest.Quiet()})
			return verifier.Verify(committed, state.New()) == committed
		}
		if !isAccepted(snapshot) {
			t.Error("a host rejects the signature. Keep the signed message and its key, keep the names and the order of the " +
				"fields in state.Group and state.Check, and omit a new field while it is zero")
		}
		if isAccepted(bytes.ReplaceAll(snapshot, []byte("promote"), []byte("another"))) {
			t.Error("a host accepts the specification with another script")
		}
	})
}
