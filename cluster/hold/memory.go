package hold

import (
	"errors"
	"log/slog"

	"vipd/cluster/machine"
	"vipd/cluster/promise"
)

// memoryFile keeps what the next process of the same boot has to know: what this voter promises, and which process asked for
// this host's addresses. A reboot forgets it, and so do the hosts' kernels forget the addresses.
type memoryFile struct {
	to             machine.RuntimeStore
	boot, instance string
	run            promise.Run
	lists          encodedLists
	opened         uint64 // how often the data directory was, which tells whether another process has promised something since
}

// memory is the content of the file.
type memory struct {
	Boot, DataDirID string
	Run             promise.Run
	Voter           promise.VoterMemory
	Opened          uint64
}

// load returns what the previous process saved; false if it ran in another boot, or saved nothing here.
func (f memoryFile) load(log *slog.Logger) (m memory, known bool) {
	data, err := f.to.Load()
	if err == nil && len(data) > 0 {
		m, err = decodeMemory(data)
	}
	if err != nil {
		log.Warn("cannot read what the previous process promised, so this one promises nothing for a moment", "error", err)
	}
	if err != nil || m.Boot != f.boot || m.DataDirID != f.instance || m.Opened+1 != f.opened {
		return memory{}, false
	}
	return m, true
}

// save replaces the content. It returns an error if the next process would find the old one.
func (f memoryFile) save(v promise.VoterMemory, log *slog.Logger) error {
	err := f.to.Save(encodeMemory(memory{f.boot, f.instance, f.run, v, f.opened}, f.lists))
	if errors.Is(err, machine.ErrFormerStays) {
		return err
	}
	if err != nil {
		log.Warn("cannot save what this voter promises; after a restart it will promise nothing for a moment", "error", err)
	}
	return nil
}
