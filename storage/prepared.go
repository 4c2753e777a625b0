package storage

import "encoding/json"

// SavePrepared durably replaces the list of groups whose release script this host still has to run. This package does not
// interpret it.
func (d *Dir) SavePrepared(groups json.RawMessage) error { return d.save("prepared", groups) }

// Prepared returns what SavePrepared saved last, or nil.
func (d *Dir) Prepared() (json.RawMessage, error) {
	groups, _, err := load[json.RawMessage](d, "prepared")
	return groups, err
}
