package spec

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// BackupFormat is the newest backup format that this version writes and reads.
const BackupFormat = 4

// MaxBackupSize is the maximum size of a backup's JSON body, in bytes.
const MaxBackupSize = 16 << 20

// ErrInvalidBackup is returned for a file that is not a backup, or is truncated or corrupt.
var ErrInvalidBackup = errors.New("invalid backup")

// Backup is the content of a file written by `vipctl backup`. It never includes the cluster secret.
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

// Restoration is what a backup yields in a cluster.
type Restoration struct {
	Spec Spec
	// Incomplete has the groups and checks that are not restored because a password is missing, with the other checks of those
	// groups. Missing describes the passwords.
	Incomplete Spec
	Missing    []string
}

// Restore returns the specification that the backup gives a cluster that now has current. A withheld password is taken from
// that specification, or else from the first earlier one that has it. A group that still lacks one stays as it is in current,
// except for the addresses that the backup gives to other groups.
func (b Backup) Restore(current Spec, earlier ...Spec) Restoration {
	saved := Spec{Groups: b.Groups, Checks: b.Checks}
	full, missing := saved.WithSecretsOf(append([]Spec{current}, earlier...)...)
	r := Restoration{Missing: missing}

	complete := map[string]bool{} // by the name of a check
	for _, c := range full.Checks {
		if complete[c.Name] = !(Spec{Checks: []state.Check{c}}).isRedacted(); complete[c.Name] {
			r.Spec.Checks = append(r.Spec.Checks, c)
		}
	}
	skipped := map[string]bool{} // by the name of a group
	for i, g := range full.Groups {
		lacksCheck := slices.ContainsFunc(g.Checks, func(use state.CheckUse) bool { return !complete[use.Name] })
		if skipped[g.Name] = lacksCheck || (Spec{Groups: []state.Group{g}}).isRedacted(); skipped[g.Name] {
			r.Incomplete.Groups = append(r.Incomplete.Groups, saved.Groups[i])
		} else {
			r.Spec.Groups = append(r.Spec.Groups, g)
		}
	}
	usedByIncomplete := checksOf(r.Incomplete.Groups)
	r.Incomplete.Checks = slices.DeleteFunc(slices.Clone(saved.Checks), func(c state.Check) bool {
		return complete[c.Name] && !usedByIncomplete[c.Name]
	})

	kept := slices.DeleteFunc(slices.Clone(current.Groups), func(g state.Group) bool { return !skipped[g.Name] })
	kept = withoutAddressesOf(r.Spec.Groups, kept)
	r.Spec.Groups = append(r.Spec.Groups, kept...)
	usedByKept := checksOf(kept)
	for _, c := range current.Checks {
		if usedByKept[c.Name] && !complete[c.Name] {
			r.Spec.Checks = append(r.Spec.Checks, c)
		}
	}
	r.Spec = r.Spec.Normal()
	return r
}

// withoutAddressesOf takes the addresses of owners from groups, and omits a group that has no others.
func withoutAddressesOf(owners, groups []state.Group) (left []state.Group) {
	isTaken := map[netip.Addr]bool{}
	for _, g := range owners {
		for _, a := range g.Addresses {
			isTaken[a.Unique()] = true
		}
	}
	for _, g := range groups {
		g.Addresses = slices.DeleteFunc(slices.Clone(g.Addresses), func(a state.Address) bool { return isTaken[a.Unique()] })
		if len(g.Addresses) > 0 {
			left = append(left, g)
		}
	}
	return left
}

// checksOf returns the names of the checks that groups use.
func checksOf(groups []state.Group) map[string]bool {
	used := map[string]bool{}
	for _, g := range groups {
		for _, use := range g.Checks {
			used[use.Name] = true
		}
	}
	return used
}

// backupHeader is the format of a backup's first line: the format version and the checksum of the body.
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

// DecodeBackup verifies a backup file and decodes it into a [Backup], or into a struct that embeds one. It rejects unknown
// fields. The file name is used only in errors.
func DecodeBackup[T any](file string, data []byte, into *T) error {
	text, err := backupBody(data)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("%s: %w: %w; a newer version may have written it", file, ErrInvalidBackup, err)
	}
	return nil
}

// backupBody returns the JSON in a backup file, after checking its format, checksum and size.
func backupBody(data []byte) ([]byte, error) {
	first, text, _ := bytes.Cut(data, []byte("\n"))
	var format int
	var sum []byte
	_, err := fmt.Sscanf(string(first)+"\n", backupHeader, &format, &sum)
	switch {
	case format > BackupFormat:
		return nil, fmt.Errorf("the backup has format %d, but this vipctl supports up to %d; use the release that made it",
			format, BackupFormat)
	case err != nil || format < 1:
		return nil, fmt.Errorf("%w: the header line of `vipctl backup` is missing", ErrInvalidBackup)
	}
	if actual := sha256.Sum256(text); !bytes.Equal(actual[:], sum) {
		return nil, fmt.Errorf("%w: checksum mismatch; the file was truncated or modified", ErrInvalidBackup)
	}
	if err := CheckJSONSize(text); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidBackup, err)
	}
	return text, nil
}
