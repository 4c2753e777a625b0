package core

import (
	"encoding/json"

	"vipd/cluster/core/state"
	"vipd/storage"
)

// preparedFile implements [Prepared].
type preparedFile struct{ dir *storage.Dir }

func (f preparedFile) Load() (groups []*state.Group, err error) {
	text, err := f.dir.Prepared()
	if err != nil || text == nil {
		return nil, err
	}
	err = json.Unmarshal(text, &groups)
	return groups, err
}

func (f preparedFile) Save(groups []*state.Group) error {
	text, err := json.Marshal(groups)
	if err != nil {
		return err
	}
	return f.dir.SavePrepared(text)
}
