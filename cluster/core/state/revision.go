package state

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// The limits for earlier specifications. The newest one is kept whatever its size.
const (
	MaxRevisions     = 20
	MaxRevisionBytes = 4 << 20 // for all others together
)

// Revision is a specification that has been replaced, and to which an operator can return.
type Revision struct {
	Index uint64 `json:"index"` // see State.SpecIndex
	// Content is the result of [Specification.Content]. It stays encoded because it is rarely read.
	Content string `json:"content"`
	// ReplacedAt, ReplacedBy and Change describe the command that replaced it.
	ReplacedAt time.Time `json:"replaced_at"`
	ReplacedBy string    `json:"replaced_by,omitempty"` // in the format of Command.By
	Change     string    `json:"change,omitempty"`
}

// RevisionDigest identifies a [Revision] in a [Signature].
type RevisionDigest struct {
	Index  uint64 `json:"index"`
	SHA256 string `json:"sha256"` // of Revision.Content, in hexadecimal
}

// Specification decodes the revision. The result has no signature.
func (r Revision) Specification() (Specification, error) {
	var s Specification
	if err := json.Unmarshal([]byte(r.Content), &s); err != nil {
		return Specification{}, fmt.Errorf("decode revision %d: %w", r.Index, err)
	}
	s.Index = r.Index
	return s, nil
}

// keepRevisions retains those specifications that the new signature lists, beginning with the one that is being replaced.
// summary describes the replacement.
func (c *change) keepRevisions(summary string) {
	var kept []Revision
	room := MaxRevisionBytes
	for _, listed := range c.Signature.Revisions {
		i := slices.IndexFunc(c.Revisions, func(r Revision) bool { return r.Index == listed.Index })
		switch {
		case listed.Index == c.SpecIndex:
			kept = append(kept, Revision{
				Index:      c.SpecIndex,
				Content:    string(c.Specification().Content()),
				ReplacedAt: c.at,
				ReplacedBy: c.proposer,
				Change:     summary,
			})
		case i >= 0:
			if len(kept) > 0 {
				room -= len(c.Revisions[i].Content)
			}
			if room >= 0 {
				kept = append(kept, c.Revisions[i])
			}
		}
	}
	c.Revisions = kept
}
