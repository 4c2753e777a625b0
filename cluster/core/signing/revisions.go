package signing

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"vipd/cluster/core/state"
)

// Revisions returns the earlier specifications in a host's view that its signature vouches for, the newest first. The list
// ends before the first one that is missing or altered, so that a witness cannot choose which one counts as the previous.
func Revisions(view *state.State) (verified []state.Revision) {
	for _, listed := range view.Signature.Revisions {
		i := slices.IndexFunc(view.Revisions, func(r state.Revision) bool { return r.Index == listed.Index })
		if i < 0 || revisionDigest(listed.Index, sha256.Sum256([]byte(view.Revisions[i].Content))) != listed {
			break
		}
		verified = append(verified, view.Revisions[i])
	}
	return verified
}

// revisionsAfter returns the earlier specifications to sign when the one of a view is replaced by next.
func revisionsAfter(view *state.State, next digest) []state.RevisionDigest {
	var listed []state.RevisionDigest
	if current := digestOf(view.Specification()); view.SpecIndex != 0 && current != next {
		listed = append(listed, revisionDigest(view.SpecIndex, current))
	}
	listed = append(listed, view.Signature.Revisions...)
	return listed[:min(len(listed), state.MaxRevisions)]
}

func revisionDigest(index uint64, content digest) state.RevisionDigest {
	return state.RevisionDigest{Index: index, SHA256: hex.EncodeToString(content[:])}
}
