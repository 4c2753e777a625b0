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

	"vipd/cluster/core/state"
)

// BackupFormat is the newest backup format that this version writes and reads.
const BackupFormat = 1

// MaxBackupSize is the maximum size of a backup's JSON body, in bytes.
const MaxBackupSize = 16 << 20

// ErrInvalidBackup is returned for a file that is not a backup, or is truncated or corrupt.
var ErrInvalidBackup = errors.New("invalid backup")

// Backup is the content of a file written by `vipctl backup`. It includes passwords only on request, and never includes
// the cluster secret.
//
// The file starts with a header line that gives the format version and the SHA-256 of the rest, which is indented JSON.
type Backup struct {
	Made    time.Time `json:"made"`
	By      string    `json:"by"`      // the node that made the backup
	Vipd    string    `json:"vipd"`    // that node's version
	Cluster string    `json:"cluster"` // the cluster ID
	Index   uint64    `json:"index"`   // the Raft index of the state
	// LastGeneration is the highest generation issued so far. Generations after a restore exceed it.
	LastGeneration uint64        `json:"last_generation"`
	Profile        state.Profile `json:"profile"`
	Groups         []state.Group `json:"groups"`
	Checks         []state.Check `json:"checks,omitempty"`
	// Voting is nil if the cluster used the default voter settings.
	Voting *state.Voting `json:"voting,omitempty"`
	// Withheld describes the potential passwords that were omitted.
	Withheld []string       `json:"withheld,omitempty"`
	Members  []BackupMember `json:"members"` // informational; members are not restored
}

// BackupMember describes a member at the time of the backup.
type BackupMember struct {
	Name    string     `json:"name"`
	Address string     `json:"address"`
	Role    state.Role `json:"role"`
}

// BackupOf returns a backup of s, including potential passwords if secrets is set. The caller sets Made, By and Vipd.
func BackupOf(s *state.State, secrets bool) Backup {
	served := Of(s)
	var withheld []string
	if !secrets {
		served, withheld = served.WithoutSecrets()
	}
	b := Backup{
		Cluster:        s.Cluster,
		Index:          s.Index,
		LastGeneration: s.LastGeneration,
		Profile:        s.Profile,
		Groups:         served.Groups,
		Checks:         served.Checks,
		Withheld:       withheld,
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

// Served returns the specification in the backup. Withheld passwords are taken from the current state, and it is an
// error if one is missing there.
func (b Backup) Served(now *state.State) (Spec, error) {
	full, missing := Spec{Groups: b.Groups, Checks: b.Checks}.WithSecretsOf(Of(now))
	if len(missing) > 0 {
		return Spec{}, fmt.Errorf("the backup omits %s, and the cluster has no value to keep: "+
			"restore a backup made with --secrets, or first apply a specification that contains them",
			strings.Join(missing, ", "))
	}
	return full.Normal(), nil
}

// head is the format of a backup's first line: the format version and the checksum of the body.
const backupHeader = "vipd backup %d sha256 %x\n"

// Marshal encodes the backup as a file.
func (b Backup) Marshal() ([]byte, error) {
	text, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the backup: %w", err)
	}
	text = append(text, '\n')
	if len(text) > MaxBackupSize {
		return nil, fmt.Errorf("the backup would have %d bytes, but at most %d can be restored", len(text), MaxBackupSize)
	}
	return append(fmt.Appendf(nil, backupHeader, BackupFormat, sha256.Sum256(text)), text...), nil
}

// ParseBackup decodes a backup file and rejects unknown fields. The file name is used only in errors.
func ParseBackup(file string, data []byte) (Backup, error) {
	b, err := decodeBackup(data)
	if err != nil {
		return Backup{}, fmt.Errorf("%s: %w", file, err)
	}
	return b, nil
}

func decodeBackup(data []byte) (Backup, error) {
	var b Backup
	first, text, _ := bytes.Cut(data, []byte("\n"))
	var format int
	var sum []byte
	_, err := fmt.Sscanf(string(first)+"\n", backupHeader, &format, &sum)
	switch {
	case format > BackupFormat:
		return b, fmt.Errorf("the backup has format %d, but this vipctl supports up to %d; use the release that made it",
			format, BackupFormat)
	case err != nil || format < 1:
		return b, fmt.Errorf("%w: the header line of `vipctl backup` is missing", ErrInvalidBackup)
	}
	if actual := sha256.Sum256(text); !bytes.Equal(actual[:], sum) {
		return b, fmt.Errorf("%w: checksum mismatch; the file was truncated or modified", ErrInvalidBackup)
	}
	if err := CheckJSONSize(text); err != nil {
		return b, fmt.Errorf("%w: %w", ErrInvalidBackup, err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&b); err != nil {
		return Backup{}, fmt.Errorf("%w: %w; a newer version may have written it", ErrInvalidBackup, err)
	}
	return b, nil
}
