package world

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// flip flips one bit in each used page of a file while the daemon is running. It returns false if there is no such file.
func (h *Host) flip(name string) bool {
	synctest.Wait() // until no write is in progress
	path := filepath.Join(h.disk.path, name)
	data, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		h.world.Fail("%v", err)
	}
	defer f.Close()
	const page = 4096
	for at := 0; at < len(data); at += page {
		used := len(bytes.TrimRight(data[at:min(at+page, len(data))], "\x00"))
		isMetaPage := strings.HasSuffix(name, ".db") && at < 2*page // bbolt reads these only when it opens the file
		if used == 0 || isMetaPage {
			continue
		}
		last := at + used - 1
		if _, err := f.WriteAt([]byte{data[last] ^ 1}, int64(last)); err != nil {
			h.world.Fail("%v", err)
		}
	}
	h.world.fault(func() { h.lostData = true }, "the file %s on %s is corrupted", name, h.Name)
	return true
}

// watchVotes fails the scenario if a host stores votes for two candidates in the same term.
func (w *World) watchVotes(hosts ...*Host) {
	votes := map[string]string{} // candidates, by host and term
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onSyncData = func(d *disk, name string, content []byte) {
		if name != "voter" || !slices.ContainsFunc(hosts, func(h *Host) bool { return h.disk == d }) {
			return
		}
		for record := range bytes.SplitSeq(content, []byte("crc32c ")) {
			_, text, _ := bytes.Cut(record, []byte("\n"))
			var vote struct {
				Term      uint64 `json:"vote_term"`
				Candidate []byte `json:"candidate"`
			}
			if json.Unmarshal(text, &vote) != nil || vote.Term == 0 {
				continue
			}
			key := fmt.Sprintf("%s in term %d", d.first, vote.Term)
			if before := votes[key]; before != "" && before != string(vote.Candidate) {
				w.fail("%s voted for %s and for %s", key, before, vote.Candidate)
			}
			votes[key] = string(vote.Candidate)
		}
	}
}

// A host whose voter file is unreadable at startup rejoins by itself, and votes again.
func TestDamagedVoterFile(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, voter := roles(w)
		damageVoterFile(voter)
		w.Sleep(30 * time.Second)
		holder := w.Holder("g1")
		w.Isolate(holder) // the failover needs both other voters
		w.awaitTakeover("g1", holder, failoverTime)
	})
}

// A file of the leader or of a follower is corrupted while the daemon runs. Then another node joins, which needs the
// log. No daemon exits, and no node votes twice in a term. If the node reads the damaged data, it rejoins with a new
// data directory.
func TestCorruptionWhileRunning(t *testing.T) { playCorruption(t, "voter", "raft/raft.db") }

func TestLongCorruptionWhileRunning(t *testing.T) {
	playCorruption(t, "version", "instance", "identity", "guard")
}

func playCorruption(t *testing.T, files ...string) {
	need.Time(t)
	for _, file := range files {
		for _, leads := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, leader %t", file, leads), func(t *testing.T) {
				Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
					learner := w.learner()
					leader := w.Leader()
					victim := leader
					if !leads {
						victim = w.Hosts(leader, learner)[0]
					}
					w.watchVotes(w.Hosts(learner)...)
					before := map[*Host]*process{}
					for _, h := range w.Hosts(learner) {
						before[h] = h.running()
					}
					dataDirID := victim.running().dir.DataDirID()
					if !victim.flip(file) {
						w.Fail("%s has no %s", victim.Name, file)
					}
					w.Reinstall(learner, w.Hosts(learner, victim)[0])
					w.Sleep(30 * time.Second)
					for h, p := range before {
						if h.running() != p {
							w.Fail("the daemon on %s has exited", h.Name)
						}
					}
					if file == "raft/raft.db" && leads && victim.running().dir.DataDirID() == dataDirID {
						w.Fail("%s has read its damaged log and still uses it", victim.Name)
					}
					holder := w.Holder("g1")
					w.Isolate(holder)
					w.awaitTakeover("g1", holder, failoverTime)
				})
			})
		}
	}
}

func damageVoterFile(h *Host) {
	files := h.Snapshot()
	files.files["voter"].Data = []byte("nonsense")
	h.RollBack(files)
}

// A host that rejoins by itself already receives the log while it waits to be admitted. It continues after a reboot.
func TestRebootDuringAutomaticRejoin(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, voter := roles(w)
		damageVoterFile(voter)
		w.Sleep(3 * time.Second)
		voter.PowerOff()
		voter.Start()
		w.Sleep(30 * time.Second)
		w.Rejoined()
	})
}

// A host whose disk fills up while it resets its data directory continues when there is room again.
func TestFullDiskDuringAutomaticRejoin(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, voter := roles(w)
		voter.SlowDisk(20 * time.Millisecond)
		w.inBackground(func() { damageVoterFile(voter) })
		w.awaitLog("rejoining the cluster with a new data directory")
		for exists := true; exists; w.Sleep(time.Millisecond) {
			_, exists = voter.Snapshot().files["identity"]
		}
		voter.FullDisk(true)
		w.Sleep(3 * time.Second)
		voter.FullDisk(false)
		w.Sleep(30 * time.Second)
		w.Rejoined()
	})
}

// The leader is removed by force just after the other host has lost its data. That host cannot rejoin until its former
// daemon has been declared failed, and the leader has to do that although it no longer gets a lease.
func TestAutomaticRejoinWhileTheLeaderIsRemoved(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		leader := w.awaitLeader()
		damaged := w.Hosts(leader)[0]
		damageVoterFile(damaged)
		w.Sleep(state.LAN.Lease / 2)
		expectRefusal(damaged, api.RemoveRequest{Node: leader.Name, Force: true}, "is not complete yet")
		w.awaitHolder("g1", damaged, 2*joinTimeout)
	})
}

// With three hosts, the same removal can leave the cluster without a quorum. The host that still has its data can recover.
func TestRecoveryAfterRemovalDuringAutomaticRejoin(t *testing.T) {
	need.Time(t)
	for _, removesLeader := range []bool{true, false} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			remaining, removed, damaged := roles(w)
			if removesLeader {
				remaining, removed = removed, remaining
			}
			damageVoterFile(damaged)
			try(remaining, api.RemoveRequest{Node: removed.Name, Force: true})
			removed.PowerOff()
			damaged.PowerOff()
			w.Sleep(time.Minute)
			recoverAsAdvised(w, remaining)
		})
	}
}

// The log that such a host has received names its former self, so a cluster that continued from it would have no member.
func TestNoRecoveryDuringAutomaticRejoin(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, other, voter := roles(w)
		damageVoterFile(voter)
		w.Sleep(3 * time.Second)
		leader.PowerOff()
		other.PowerOff()
		w.Sleep(5 * time.Second)
		_, err := call(voter, api.RecoverRequest{Yes: true, Lost: []string{leader.Name, other.Name}})
		if err == nil || !strings.Contains(err.Error(), "has not rejoined yet") {
			w.Fail("recover: %v", err)
		}
	})
}

// The second rejoin replaces the data directory of the first one, not the original.
func TestTwoAutomaticRejoins(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, voter := roles(w)
		for range 2 {
			damageVoterFile(voter)
			w.Sleep(30 * time.Second)
			w.Rejoined()
		}
	})
}

// A host with a damaged data directory rejoins by itself. If the operator then removes that host, it must stay removed, even
// if it lost power before it had finished rejoining.
func TestRemovalAfterAutomaticRejoin(t *testing.T) {
	need.Time(t)
	for _, runsFor := range []time.Duration{0, 30 * time.Second} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, _, voter := roles(w)
			entry := func() *state.Node { return leader.Node().RunningMember().View().Nodes[voter.Name] }
			damaged := entry().DataDirID
			damageVoterFile(voter)
			w.Within(settleTimeout, "the admission is in the host's own log", func() bool {
				member := voter.Node().RunningMember()
				if member == nil || member.Self.DataDirID == damaged {
					return false
				}
				latest, _, err := member.Raft.StateAtLogEnd()
				return err == nil && member.Me(latest) != nil
			})
			w.Sleep(runsFor)
			voter.PowerOff()
			mustCall(leader, api.RemoveRequest{Node: voter.Name, Force: true})
			voter.Start()
			w.Sleep(30 * time.Second)
			if entry() != nil {
				w.Fail("%s, which ran for %v after its admission, is a member again", voter.Name, runsFor)
			}
		})
	}
}

// The rejoin resets the data directory. Without the list of addresses, the next boot would leave them unfenced.
func TestRejoinAfterDamageSavesTheGuard(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, third := roles(w)
		third.Stop()
		third.flip("raft/raft.db")
		third.Start()
		w.Sleep(10 * time.Second)
		w.Rejoined()
		w.awaitSavedGuards()
	})
}
