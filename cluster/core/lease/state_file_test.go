package lease

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// voterState returns the state of a voter that knows three nodes, each with a claim on every address.
func voterState(addresses int) promise.VoterState {
	voter := promise.VoterState{LastSession: 3, Voters: promise.VotersCommitted{Index: 1, Names: []string{"a"}}}
	for rank := range 3 {
		session := promise.SessionState{LeaseID: promise.LeaseID(rank + 1), Number: uint64(rank + 1)}
		for i := range addresses {
			ip := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
			session.Claims = append(session.Claims, promise.Claim{Address: ip, Number: uint64(i), Generation: 9, Rank: rank})
			if rank == promise.Chosen {
				grant := promise.Grant{Address: ip, Number: uint64(i)}
				session.Grants = append(session.Grants, promise.GrantState{Change: uint64(i), Grant: grant})
			}
		}
		voter.Sessions = append(voter.Sessions, session)
	}
	return voter
}

func newTestStateFile(store platform.RuntimeStore) stateFile {
	clock := newFakeClock()
	return stateFile{
		store: store, clock: clock, suspended: clock.Suspended,
		log: clustertest.Quiet(), bootID: "boot", dataDirID: "a", opened: 1, leaseID: 7,
	}
}

func TestOnlyThePredecessorsStateIsLoaded(t *testing.T) {
	for name, tt := range map[string]struct {
		change    func(*stateFile, *fakeStore)
		wantFound bool
	}{
		"next process":           {func(*stateFile, *fakeStore) {}, true},
		"another boot":           {func(f *stateFile, _ *fakeStore) { f.bootID = "later" }, false},
		"another data directory": {func(f *stateFile, _ *fakeStore) { f.dataDirID = "b" }, false},
		"a process in between":   {func(f *stateFile, _ *fakeStore) { f.opened++ }, false},
		"suspended in between":   {func(f *stateFile, _ *fakeStore) { f.clock.(*fakeClock).slept = time.Second }, false},
		"empty":                  {func(_ *stateFile, s *fakeStore) { s.data = nil }, false},
		"truncated":              {func(_ *stateFile, s *fakeStore) { s.data = s.data[:len(s.data)/2] }, false},
		"another version":        {func(_ *stateFile, s *fakeStore) { s.data[0]++ }, false},
		"unreadable":             {func(_ *stateFile, s *fakeStore) { s.err = syscall.EIO }, false},
	} {
		t.Run(name, func(t *testing.T) {
			store := &fakeStore{}
			file := newTestStateFile(store)
			clustertest.Check(t, file.save(voterState(2)))
			file.opened++
			tt.change(&file, store)
			saved := file.load()
			found := saved != nil
			clustertest.Diff(t, "found", tt.wantFound, found)
			if found {
				clustertest.Diff(t, "lease ID", 7, saved.LeaseID)
				clustertest.Diff(t, "voter", voterState(2), saved.Voter)
			}
		})
	}
}

// A failover waits for the voters' saves, so only a small state is saved at once.
func TestLargeStateIsSavedAfterAChange(t *testing.T) {
	for addresses, isPutOff := range map[int]bool{10: false, 1000: true} {
		store := &fakeStore{}
		file := newTestStateFile(store)
		clock := file.clock.(*fakeClock)
		voter := promise.ResumeVoter("a", clock.Now(), voterState(addresses))
		clustertest.Check(t, file.saveOrErase(voter))
		clock.advance(time.Minute)

		clustertest.Check(t, file.saveOrErase(voter))
		clustertest.Diff(t, fmt.Sprint("erased with ", addresses, " addresses"), isPutOff, len(store.data) == 0)
		clock.advance(time.Second)
		clustertest.Check(t, file.saveOrErase(voter))
		clustertest.Diff(t, "erased a second later", false, len(store.data) == 0)
	}
}

// A voter saves its state before it sends a grant, so this time is part of every failover.
func BenchmarkSaveState(b *testing.B) {
	for _, addresses := range []int{1, 1000} {
		b.Run(fmt.Sprint(addresses, " addresses"), func(b *testing.B) {
			file := newTestStateFile(platform.FileStore(filepath.Join(b.TempDir(), "voter")))
			voter := voterState(addresses)
			for b.Loop() {
				clustertest.Check(b, file.save(voter))
			}
		})
	}
}
