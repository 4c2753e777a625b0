package world

import (
	"bytes"
	"context"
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
)

// flip changes one byte in each used page of a file while the daemon uses it. It returns false if there is no such
// file.
func (h *Host) flip(name string) bool {
	synctest.Wait() // so that no write is under way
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
		if used == 0 || strings.HasSuffix(name, ".db") && at < 2*page { // bbolt reads its roots at a start alone
			continue
		}
		last := at + used - 1
		if _, err := f.WriteAt([]byte{data[last] ^ 1}, int64(last)); err != nil {
			h.world.Fail("%v", err)
		}
	}
	h.world.note("a byte of %s's %s is flipped", h.Name, name)
	return true
}

// watchVotes fails the scenario if a host stores votes for two candidates in the same term.
func (w *World) watchVotes(hosts ...*Host) {
	given := map[string]string{} // candidates, by host and term
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onSyncData = func(d *disk, name string, content []byte) {
		if name != "voter" || !slices.ContainsFunc(hosts, func(h *Host) bool { return h.disk == d }) {
			return
		}
		for copied := range bytes.SplitSeq(content, []byte("crc32c ")) {
			_, text, _ := bytes.Cut(copied, []byte("\n"))
			var vote struct {
				Term      uint64 `json:"vote_term"`
				Candidate []byte `json:"candidate"`
			}
			if json.Unmarshal(text, &vote) != nil || vote.Term == 0 {
				continue
			}
			key := fmt.Sprintf("%s in term %d", d.first, vote.Term)
			if before := given[key]; before != "" && before != string(vote.Candidate) {
				w.fail("%s voted for %s and for %s", key, before, vote.Candidate)
			}
			given[key] = string(vote.Candidate)
		}
	}
}

// learner returns a host that does not vote. All others must vote.
func (w *World) learner() (learner *Host) {
	w.Within(settleTimeout, "all but one host vote", func() bool {
		leader := w.Leader()
		if leader == nil {
			return false
		}
		status, err := api.Call(context.Background(), leader.Node(), api.StatusRequest{})
		if err != nil {
			return false
		}
		voters := 0
		for _, n := range status.Nodes {
			if n.Role == "voter" {
				voters++
			} else {
				learner = w.Host(n.Name)
			}
		}
		return voters == len(status.Nodes)-1
	})
	return learner
}

// One byte changes in each file of a leader, or of a follower, while it is running. Then another node joins, which
// needs the log. No other node stops, and no node votes twice in a term. The damaged node recovers, as a new instance
// if it has read the damage.
func TestFlippedByteWhileRunning(t *testing.T) {
	for _, file := range []string{"version", "instance", "identity", "guard", "voter", "raft/raft.db"} {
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
					instance := victim.running().dir.DataDirID()
					if !victim.flip(file) {
						w.Fail("%s has no %s", victim.Name, file)
					}
					w.Reinstall(learner, w.Hosts(learner, victim)[0])
					w.Sleep(30 * time.Second)
					for h, p := range before {
						if h.running() != p {
							w.Fail("%s's daemon ended", h.Name)
						}
					}
					if file == "raft/raft.db" && leads && victim.running().dir.DataDirID() == instance {
						w.Fail("%s read what is damaged, and goes on with it", victim.Name)
					}
					w.Isolate(w.Holder("g1"))
					w.HeldWithin(failover)
				})
			})
		}
	}
}
