package migrate

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"vipd/cluster/spec"
)

func TestReleasedBackups(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		want := r.specification(t)
		want.Revision = 0
		complete, err := ParseBackup("complete", r.file(t, "complete.backup"))
		check(t, err)
		if d := cmp.Diff(spec.Restoration{Spec: want}, complete.Restore(spec.Spec{}), equateAddresses, cmpopts.EquateEmpty()); d != "" {
			t.Errorf("the complete backup in a new cluster (-want +got):\n%s", d)
		}
		if complete.LastGeneration < 10 || complete.Voting == nil || complete.Profile.Validate() != nil {
			t.Errorf("the backup has the generation %d, %+v and %+v", complete.LastGeneration, complete.Voting, complete.Profile)
		}

		redacted, err := ParseBackup("redacted", r.file(t, "redacted.backup"))
		check(t, err)
		if d := cmp.Diff(want, redacted.Restore(want).Spec, equateAddresses); d != "" {
			t.Errorf("the redacted backup in its own cluster (-want +got):\n%s", d)
		}
		partial := redacted.Restore(spec.Spec{})
		if len(partial.Spec.Groups) != 2 || len(partial.Incomplete.Groups) != 1 || spec.Validate(partial.Spec) != nil {
			t.Errorf("the redacted backup in a new cluster yields %+v, want all groups but the one with a password", partial)
		}
	})
}
