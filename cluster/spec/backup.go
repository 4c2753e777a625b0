package spec

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/state"
)

// The file of `vipctl backup` says what a cluster serves and how. The first line contains the type of the file, its format,
// and the SHA-256 of everything after the line, which is JSON for people to read. A file is refused if it contains anything
// that this version does not know.

// BackupFormat is the newest format that this version writes and reads.
const BackupFormat = 1

// MaxBackupSize bounds a file, in bytes.
const MaxBackupSize = 16 << 20

// ErrInvalidBackup says that a file is no backup, or not all of one.
var ErrInvalidBackup = errors.New("not a whole backup")

// Backup is a cluster's state. It contains secrets only if they were asked for. It never contains the cluster's own secret,
// which belongs to the members and not to what they serve.
type Backup struct {
	Made    time.Time `json:"made"`
	By      string    `json:"by"`      // the node that was asked
	Vipd    string    `json:"vipd"`    // its version
	Cluster string    `json:"cluster"` // id
	Index   uint64    `json:"index"`   // of the state
	// LastGeneration is the newest that the cluster has handed out; after a restore, new ones are higher.
	LastGeneration uint64        `json:"last_generation"`
	Profile        state.Profile `json:"profile"`
	Groups         []state.Group `json:"groups"`
	Checks         []state.Check `json:"checks,omitempty"`
	// Voting is how many members should vote. Nil: it was left to the cluster.
	Voting *state.Voting `json:"voting,omitempty"`
	// Withheld describes the possible passwords that were left out.
	Withheld []string       `json:"withheld,omitempty"`
	Members  []BackupMember `json:"members"` // for people: they are not restored
}

// BackupMember is a node that the cluster had.
type BackupMember struct {
	Name    string     `json:"name"`
	Address string     `json:"address"`
	Role    state.Role `json:"role"`
}

// BackupOf returns a backup of a state. secrets says whether it includes possible passwords. The caller sets Made, By and Vipd.
func BackupOf(s *state.State, secrets bool) Backup {
	served := Of(s)
	var withheld []string
	if !secrets {
		served, withheld = served.WithoutSecrets()
	}
	b := Backup{
		Withheld: withheld,
		Cluster:  s.Cluster, Index: s.Index, LastGeneration: s.LastGeneration,
		Profile: s.Profile, Groups: served.Groups, Checks: served.Checks,
	}
	if s.Voting != (state.Voting{}) {
		b.Voting = &s.Voting
	}
	for _, n := range s.Nodes {
		b.Members = append(b.Members, BackupMember{Name: n.Name, Address: n.Address, Role: s.RoleOf(n.Name)})
	}
	slices.SortFunc(b.Members, func(x, y BackupMember) int { return cmp.Compare(x.Name, y.Name) })
	return b
}

// Served returns the specification in the backup. What the backup leaves out is taken from what the cluster serves now.
func (b Backup) Served(now *state.State) (Spec, error) {
	full, missing := Spec{Groups: b.Groups, Checks: b.Checks}.WithSecretsOf(Of(now))
	if len(missing) > 0 {
		return Spec{}, fmt.Errorf("the backup leaves out %s, and the cluster has none to keep: "+
			"restore one that was made with --secrets, or first apply a specification that has them", strings.Join(missing, ", "))
	}
	return full.Normal(), nil
}

const head = "vipd backup %d sha256 %x\n"

// Marshal returns the file.
func (b Backup) Marshal() ([]byte, error) {
	text, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the backup: %w", err)
	}
	text = append(text, '\n')
	if len(text) > MaxBackupSize {
		return nil, fmt.Errorf("the backup would have %d bytes, more than the %d that can be restored", len(text), MaxBackupSize)
	}
	return append(fmt.Appendf(nil, head, BackupFormat, sha256.Sum256(text)), text...), nil
}

// ParseBackup parses a whole file, whose name is only used in messages.
func ParseBackup(file string, data []byte) (Backup, error) {
	b, err := parse(data)
	if err != nil {
		return Backup{}, fmt.Errorf("%s: %w", file, err)
	}
	return b, nil
}

func parse(data []byte) (Backup, error) {
	var b Backup
	first, text, _ := bytes.Cut(data, []byte("\n"))
	var format int
	var sum []byte
	switch _, err := fmt.Sscanf(string(first)+"\n", head, &format, &sum); {
	case format > BackupFormat:
		return b, fmt.Errorf("it has format %d, and this vipctl reads up to %d; use that of the vipd which made it", format, BackupFormat)
	case err != nil || format < 1:
		return b, fmt.Errorf("%w: it does not begin with the line of `vipctl backup`", ErrInvalidBackup)
	}
	if whole := sha256.Sum256(text); !bytes.Equal(whole[:], sum) {
		return b, fmt.Errorf("%w: its checksum does not match, so it was cut off or changed; take another copy", ErrInvalidBackup)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&b); err != nil {
		return Backup{}, fmt.Errorf("%w: %w; a later version may have made it", ErrInvalidBackup, err)
	}
	return b, nil
}
