package health

import (
	"time"

	"vipd/cluster/consensus"
)

// Disk identifies a node's data directory and one process on it, and says where the log there ends.
type Disk struct {
	DataDirID   string                `json:"data_dir_id,omitempty"`
	Incarnation string                `json:"incarnation,omitempty"`
	End         consensus.LogPosition `json:"end,omitzero"`
	// Write is how long a durable write takes there, roughly.
	Write time.Duration `json:"write,omitempty"`
	// NearlyFull says that it has less than storage.LeastFree left.
	NearlyFull bool `json:"nearly_full,omitempty"`
	// Hangs says that a write has not returned for some seconds. The node hears of no decision meanwhile.
	Hangs bool `json:"hangs,omitempty"`
}

// LogEndHistory is the newest log end that a node's disk ever had, as another node knows it by reports.
type LogEndHistory struct {
	Disk
	before consensus.LogPosition // by previous processes
}

// add returns the history with a report added. Another data directory has a history of its own.
func (d LogEndHistory) add(said Disk) LogEndHistory {
	switch {
	case said.DataDirID != d.DataDirID:
		return LogEndHistory{Disk: said}
	case said.Incarnation != d.Incarnation:
		return LogEndHistory{Disk: said, before: consensus.Newest(d.before, d.End)}
	}
	d.End = consensus.Newest(d.End, said.End)
	return d
}

// Before returns what the disk had before a process started.
func (d LogEndHistory) Before(run string) Disk {
	end := d.before
	if d.Incarnation != run {
		end = consensus.Newest(d.before, d.End)
	}
	return Disk{DataDirID: d.DataDirID, End: end}
}
