package progress

import "vipd/cluster/core/consensus"

// Disk identifies a node's data directory, and says how far its log reaches.
type Disk struct {
	DataDirID string                `json:"data_dir_id,omitempty"`
	End       consensus.LogPosition `json:"end,omitzero"`
}

// logEndHistory is the highest log position that a node has ever sent. A node that restarts with a shorter log has
// lost data, for example because its disk was rolled back.
type logEndHistory struct {
	Disk
	incarnation string
	earlier     consensus.LogPosition // the highest position that earlier processes sent
}

// add returns the history updated by a message. A different data directory starts a new history.
func (h logEndHistory) add(incarnation string, sent Disk) logEndHistory {
	switch {
	case sent.DataDirID != h.DataDirID:
		return logEndHistory{Disk: sent, incarnation: incarnation}
	case incarnation != h.incarnation:
		return logEndHistory{Disk: sent, incarnation: incarnation, earlier: consensus.Newest(h.earlier, h.End)}
	}
	h.End = consensus.Newest(h.End, sent.End)
	return h
}

// before returns what the disk held before the given process started.
func (h logEndHistory) before(incarnation string) Disk {
	end := h.earlier
	if h.incarnation != incarnation {
		end = consensus.Newest(h.earlier, h.End)
	}
	return Disk{DataDirID: h.DataDirID, End: end}
}
