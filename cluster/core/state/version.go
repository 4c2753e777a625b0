package state

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// CommandVersion is the highest version of commands and snapshots that this build can read and write.
//
// Commands are decoded strictly, because a node that ignored an unknown field would diverge from the others. After a
// release, every new field or command therefore needs a higher CommandVersion, which [Command.MinVersion] must return
// for commands that use it. The leader rejects such commands until all members support them. A test enforces this with
// testdata/fields.txt.
const CommandVersion = 6

// CheapFenceVersion is the command version from which every release can adopt a fence whose rules depend on the addresses.
const CheapFenceVersion = 5

// RevisionsVersion is the command version from which a cluster keeps earlier specifications and describes their changes.
const RevisionsVersion = 2

// ComparisonVersion is the command version from which the hosts compare the results of their checks. It also brought virtual
// hosts, ranges of HTTP statuses, reports in pieces, and a history without moves that did not happen.
const ComparisonVersion = 3

// LinksVersion is the command version from which a node can change its first address during a restart-hold. It also brought
// a history that does not count a group as down while the fallback serves it.
const LinksVersion = 4

// ServiceVersion is the command version that brought units as services and as checks, manual failback, the keys that tune the
// hooks, and the previous holder in each assignment.
const ServiceVersion = 5

// AttachVersion is the command version that brought the timeout of an attach script.
const AttachVersion = 6

// MinVersion returns the lowest command version that can represent c.
func (c Command) MinVersion() int {
	var set SetGroups
	switch _, op := c.operation(); op := op.(type) {
	case *Import:
		return 2 // It has only what an earlier format could express.
	case *Take, *Readmit:
		return ServiceVersion
	case *Join:
		if op.Predecessor != "" {
			return LinksVersion
		}
	case *RecordEvents:
		if slices.ContainsFunc(op.Active, func(a GroupActive) bool { return a.From != "" || a.Continues }) {
			return ComparisonVersion
		}
	case *SetGroups:
		set = *op
	case *Restore:
		set = op.setGroups()
	case *Sign:
		set.Sign = *op
	}
	hasSharedFailure := func(g Group) bool { return g.OnSharedFailure != "" }
	hasNewHTTP := func(c Check) bool { return c.HTTP != nil && (c.HTTP.Host != "" || c.HTTP.Status == 0) }
	hasServiceKey := func(g Group) bool { return g.Service != "" || g.Failback != "" || g.WaitForToken || g.SkipLateRelease }
	switch {
	case slices.ContainsFunc(set.Groups, func(g Group) bool { return g.Attach != nil && g.Attach.Timeout != 0 }):
		return AttachVersion
	case slices.ContainsFunc(set.Groups, hasServiceKey), slices.ContainsFunc(set.Checks, func(c Check) bool { return c.Unit != "" }):
		return ServiceVersion
	case slices.ContainsFunc(set.Groups, hasSharedFailure), slices.ContainsFunc(set.Checks, hasNewHTTP):
		return ComparisonVersion
	case set.Summary != "" || len(set.Sign.Signature.Revisions) > 0:
		return RevisionsVersion
	}
	return 1
}

// SetVersion records that all members support a command version, which may be used from then on. The version never
// decreases, and a node that does not support it cannot join.
type SetVersion struct {
	Version int `json:"version"`
}

func (v SetVersion) apply(c *change) error {
	// The initial version of a new cluster is not worth an event.
	if v.Version > c.Version && len(c.Nodes) > 1 {
		c.record(Event{Kind: EventVersion, Reason: fmt.Sprintf("all nodes support command version %d", v.Version)})
	}
	c.Version = max(c.Version, v.Version)
	return nil
}

// TooOldError reports that this build cannot read a command or snapshot that its cluster has written.
type TooOldError struct {
	Needs             int    // the version of the data
	MaxCommandVersion int    // the highest version that this build supports
	What              string // "command" or "snapshot"
}

func (e *TooOldError) Error() string {
	return fmt.Sprintf(
		"this vipd is too old for its cluster: it supports versions up to %d but received a %s of version %d; "+
			"install the release that the other nodes run (see `vipctl status` there) and start it again; no data is lost",
		e.MaxCommandVersion, e.What, e.Needs)
}

// Encode writes s as a snapshot.
func (s *State) Encode(w io.Writer) error {
	if err := json.NewEncoder(w).Encode(s); err != nil {
		return fmt.Errorf("encode state at index %d: %w", s.Index, err)
	}
	return nil
}

// Decode reads a snapshot that [State.Encode] wrote. It returns a [*TooOldError] if the version is unsupported.
func Decode(r io.Reader) (*State, error) {
	s := New()
	s.Version = 0
	if err := json.NewDecoder(r).Decode(s); err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	switch {
	case s.Version < 1:
		return nil, fmt.Errorf("decode state: invalid version %d", s.Version)
	case s.Version > CommandVersion:
		return nil, &TooOldError{Needs: s.Version, MaxCommandVersion: CommandVersion, What: "snapshot"}
	}
	s.Cataloged = catalogOf(s.Groups)
	return s, nil
}
