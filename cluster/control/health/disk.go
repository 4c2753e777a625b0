package health

import (
	"time"

	"vipd/cluster/core/consensus"
)

// Disk identifies a node's data directory and the process that uses it, and describes its state.
type Disk struct {
	DataDirID   string                `json:"data_dir_id,omitempty"`
	Incarnation string                `json:"incarnation,omitempty"`
	End         consensus.LogPosition `json:"end,omitzero"`
	// Write is roughly how long a durable write takes.
	Write time.Duration `json:"write,omitempty"`
	// NearlyFull is set if less than storage.MinFreeSpace is available.
	NearlyFull bool `json:"nearly_full,omitempty"`
	// Hangs is set if a write has not returned for some seconds. The node applies no commands in the meantime.
	Hangs bool `json:"hangs,omitempty"`
}

// LogEndHistory is the highest log position that a node has ever reported. A node that restarts with a shorter log has
// lost data, for example because its disk was rolled back.
type LogEndHistory struct {
	Disk
	before consensus.LogPosition // the highest position that earlier processes reported
}

// add returns the history updated by a report. A different data directory starts a new history.
func (d LogEndHistory) add(reported Disk) LogEndHistory {
	switch {
	case reported.DataDirID != d.DataDirID:
		return LogEndHistory{Disk: reported}
	case reported.Incarnation != d.Incarnation:
		return LogEndHistory{Disk: reported, before: consensus.Newest(d.before, d.End)}
	}
	d.End = consensus.Newest(d.End, reported.End)
	return d
}

// Before returns what the disk held before the given process started.
func (d LogEndHistory) Before(incarnation string) Disk {
	end := d.before
	if d.Incarnation != incarnation {
		end = consensus.Newest(d.before, d.End)
	}
	return Disk{DataDirID: d.DataDirID, End: end}
}
