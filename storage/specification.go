package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// AcceptedSpecification is the newest specification whose signature this host has verified. [Dir.ForgetCluster] keeps
// it, because a witness can make a host replace its data, and must not get an older specification accepted in that way.
type AcceptedSpecification struct {
	Cluster       string          `json:"cluster"` // the ID before any recovery
	Specification json.RawMessage `json:"specification"`
}

// SaveSpecification durably replaces the accepted specification.
func (d *Dir) SaveSpecification(s AcceptedSpecification) error { return d.save("specification", s) }

// Specification returns what SaveSpecification saved last, or the zero value. It fails with ErrDamaged if the file is
// corrupt.
func (d *Dir) Specification() (AcceptedSpecification, error) {
	s, _, err := load[AcceptedSpecification](d, "specification")
	return s, err
}

// ForgetSpecification deletes the accepted specification, and a discarded log with earlier ones. They may contain passwords.
func (d *Dir) ForgetSpecification() error {
	if err := errors.Join(os.RemoveAll(d.file("specification")), os.RemoveAll(d.file("raft.discarded"))); err != nil {
		return fmt.Errorf("forget the specification: %w", err)
	}
	return syncDir(d.disk, d.path)
}
