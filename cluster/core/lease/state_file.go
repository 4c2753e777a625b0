package lease

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/wire"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// stateVersion is the first byte of the saved state. Fields are encoded by position, so increase it whenever
// savedState or a type inside it changes.
const stateVersion = 4

// Every change saves the whole state, and a failover waits for that. Saving therefore has a budget, from which each save is paid
// in advance. A state that is large or changes in bursts is erased instead, and saved a little later.
const (
	// costPerByte is about twenty times as long as a slow machine takes to save a byte.
	costPerByte = 2 * time.Microsecond
	// Saving pauses while the cost that time has not paid off yet exceeds maxDebt.
	maxDebt = 50 * time.Millisecond
)

// savedState is what a process leaves to the next one of the same boot.
type savedState struct {
	BootID    string
	DataDirID string
	// Opened is the value of [Disk.Opened] for the process that saved this.
	Opened uint64
	// Suspended is how long the machine had been suspended since it booted.
	Suspended time.Duration
	// LeaseID identifies the process's client. The next process tells the voters that this client is dead.
	LeaseID promise.LeaseID
	Voter   promise.VoterState
}

// stateFile keeps the voter's grants in memory-backed storage, so that a restarted daemon can honor them and need not
// wait for them to expire.
type stateFile struct {
	store     platform.RuntimeStore
	clock     platform.Clock
	log       *slog.Logger
	bootID    string
	dataDirID string
	opened    uint64
	leaseID   promise.LeaseID
	// suspended returns the suspended time that the voter knows of. The clock's would make state from before a suspension look newer.
	suspended func() time.Duration

	cost     time.Duration  // of the last save, as an estimate for the next
	paidAt   uptime.Instant // when the cost of the saves so far, and of one that was put off, has been paid off
	isErased bool           // the state was erased instead of saved, for lack of budget
}

func newStateFile(o Options, leaseID promise.LeaseID, suspended func() time.Duration) *stateFile {
	return &stateFile{
		store:     o.RuntimeStore,
		clock:     o.Clock,
		log:       o.Log,
		suspended: suspended,
		bootID:    o.BootID,
		dataDirID: o.Self.DataDirID,
		opened:    o.Disk.Opened(),
		leaseID:   leaseID,
	}
}

// load returns the state of this process's immediate predecessor, or nil if there is none that can be trusted. The voter then starts
// as it does after a boot.
func (f *stateFile) load() *savedState {
	var saved savedState
	data, err := f.store.Load()
	if err == nil && len(data) > 0 {
		saved, err = decodeState(data)
	}
	if err != nil {
		f.log.Warn("cannot read the previous voter state; waiting for its grants to expire", "error", err)
		return nil
	}
	writer := promise.Origin{BootID: saved.BootID, Suspended: saved.Suspended, DataDirID: saved.DataDirID, Opened: saved.Opened}
	if !writer.PassesGrantsTo(promise.Origin{BootID: f.bootID, Suspended: f.suspended(), DataDirID: f.dataDirID, Opened: f.opened}) {
		return nil
	}
	return &saved
}

// saveOrErase saves a voter's state if the budget allows that. Errors are as for save.
func (f *stateFile) saveOrErase(voter *promise.Voter) error {
	now := f.clock.Now()
	if !f.isErased {
		f.paidAt = max(f.paidAt, now).Add(f.cost)
	}
	if f.paidAt.Sub(now) < maxDebt {
		return f.save(voter.State())
	}
	return f.erase()
}

// save replaces the saved state. Losing the state is safe, so save returns an error only if the next process would
// find an outdated one.
func (f *stateFile) save(voter promise.VoterState) error {
	data := encodeState(savedState{
		BootID:    f.bootID,
		DataDirID: f.dataDirID,
		Opened:    f.opened,
		Suspended: f.suspended(),
		LeaseID:   f.leaseID,
		Voter:     voter,
	})
	f.cost = time.Duration(len(data)) * costPerByte
	f.isErased = false
	return f.write(data)
}

// erase discards the saved state, so that the next process starts as it does after a boot. Errors are as for save.
func (f *stateFile) erase() error {
	if f.isErased {
		return nil
	}
	f.isErased = true
	return f.write(nil)
}

func (f *stateFile) write(data []byte) error {
	err := f.store.Save(data)
	if errors.Is(err, platform.ErrStaleData) {
		return err
	}
	if err != nil {
		f.log.Warn("cannot save the voter state; after a restart this voter will wait for one lease", "error", err)
	}
	return nil
}

func encodeState(saved savedState) []byte {
	return wire.Append([]byte{stateVersion}, &saved)
}

func decodeState(data []byte) (savedState, error) {
	if data[0] != stateVersion {
		return savedState{}, fmt.Errorf("state has version %d, want %d", data[0], stateVersion)
	}
	return wire.Decode[savedState](data[1:])
}
