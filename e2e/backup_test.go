package e2e

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/migrate"
	"vipd/e2e/harness"
)

// A restore brings back the specification of the backup. A group that exists in both stays on its node without downtime,
// even if its fencing token must increase because the backup comes from a cluster with higher generations.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 2)
	db := harness.Group("db", "10.9.0.60")
	s.apply(web, db)
	holder := s.holder("web")
	backup, err := api.Call(s.Wait(), s.leader().Client, api.BackupRequest{})
	s.Must(err)
	text, err := backup.Marshal()
	s.Must(err)

	t.Log("remove db, add mail, and change the profile")
	s.apply(web, harness.Group("mail", "10.9.0.61"))
	wan := state.WAN
	_, err = api.Call(s.Wait(), s.leader().Client, api.ProfileRequest{Set: &wan})
	s.Must(err)

	w := s.watch(web4, web6)
	w.awaitHeld("web", holder, web4, web6)
	at := time.Now()
	w.step("restore the backup on a follower")
	b, err := migrate.ParseBackup("backup", text)
	s.Must(err)
	b.LastGeneration = 5000 // as if the backup came from an earlier cluster
	dry, err := api.Call(s.Wait(), s.follower().Client, api.RestoreRequest{Backup: b, DryRun: true})
	s.Must(err)
	result, err := api.Call(s.Wait(), s.follower().Client, api.RestoreRequest{Backup: b, Prune: true})
	s.Must(err)
	if dry.Diff.String() != result.Diff.String() || len(result.Diff.Groups) != 2 || result.Profile == nil ||
		result.LastGeneration != 5000 {
		t.Errorf("dry run = %+v, but restore = %+v", dry, result)
	}
	w.awaitHeld("web", holder, web4, web6)
	w.checkUninterrupted(web4, at)
	status := s.status(s.leader())
	if *status.Profile != state.LAN {
		t.Errorf("profile = %v, want %v", status.Profile, state.LAN)
	}
	for _, g := range status.Groups {
		if g.Name == "mail" || g.Holder == "" || g.Generation <= 5000 {
			t.Errorf("after the restore, group %s has holder %q and generation %d", g.Name, g.Holder, g.Generation)
		}
	}
	again, err := api.Call(s.Wait(), s.leader().Client, api.RestoreRequest{Backup: b})
	s.Must(err)
	if again.Diff.Changed || again.Profile != nil || again.LastGeneration != 0 {
		t.Errorf("second restore = %+v, want no changes", again)
	}
}
