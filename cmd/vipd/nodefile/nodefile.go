// Package nodefile reads the node file, the configuration of one vipd daemon: its name, where it listens, where it
// keeps its data.
package nodefile

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"vipd/bond"
	"vipd/cluster/spec"
)

// DefaultPath is where the node file is, unless the command line names another.
const DefaultPath = "/etc/vipd/vipd.yaml"

// File is the content of a node file.
type File struct {
	Node        string     `yaml:"node"`         // empty: the host's name, see Resolve
	Listen      netip.Addr `yaml:"listen"`       // the zero Addr: that of the default route, also if it changes
	Advertise   string     `yaml:"advertise"`    // HOST or HOST:PORT where others reach this host's gossip port; empty: Listen
	GossipPort  int        `yaml:"gossip_port"`  // memberlist, UDP and TCP
	ClusterPort int        `yaml:"cluster_port"` // Raft and calls between nodes, TCP
	DataDir     string     `yaml:"data_dir"`     // absolute
	Socket      string     `yaml:"socket"`       // absolute, at most 107 bytes
	// SocketOwner, SocketGroup and SocketMode determine who can open the socket. Members of CommandGroup may send commands, too.
	// Empty: the daemon's own user and group, and no command group.
	SocketOwner  string            `yaml:"socket_owner"`
	SocketGroup  string            `yaml:"socket_group"`
	SocketMode   string            `yaml:"socket_mode"` // octal
	CommandGroup string            `yaml:"command_group"`
	Labels       map[string]string `yaml:"labels"`  // by which groups choose nodes; nil: none
	Witness      bool              `yaml:"witness"` // whether this host only votes, and needs no rights
	Fence        Fence             `yaml:"fence"`
	Realtime     bool              `yaml:"realtime"` // whether the daemon asks for real-time scheduling
	// ScriptDirs are absolute; scripts run from nowhere else. ScriptUser is empty for one without rights, see ScriptCredential.
	ScriptDirs []string      `yaml:"script_dirs"`
	ScriptUser string        `yaml:"script_user"`
	Log        Log           `yaml:"log"`
	HTTP       HTTP          `yaml:"http"`
	Cluster    Cluster       `yaml:"cluster"`
	Bonds      []bond.Config `yaml:"bonds"` // of this host; vipd builds those that are not there
}

// Fence selects what blocks the virtual addresses after the end of the lease.
type Fence string

// The fences.
const (
	FenceNFTables Fence = "nftables"
	FenceNone     Fence = "none"
)

// Log has the settings of the daemon's log.
type Log struct {
	Level  string `yaml:"level"`  // debug, info, warn or error
	Format string `yaml:"format"` // text or json
}

// Defaults returns the node file of a host that has none.
func Defaults() File {
	f, err := Parse("", nil)
	if err != nil {
		panic(err) // an empty file has no mistakes
	}
	return f
}

//go:embed reference.yaml
var reference string

// Reference returns a node file that explains every key and sets it to its default.
func Reference() string { return reference }

// Load reads a node file. Resolve fills in what depends on the host. If there is no file at DefaultPath, it counts as
// empty. At any other path that is an error. Mistakes in the content are one error of type spec.Errors.
func Load(path string) (File, error) {
	data, err := spec.ReadFile(path, spec.MaxFileSize)
	switch {
	case err == nil:
		return Parse(path, data)
	case !errors.Is(err, fs.ErrNotExist):
		return File{}, fmt.Errorf("read the node file: %w", err)
	case path == DefaultPath:
		return Defaults(), nil
	}
	return File{}, fmt.Errorf("read the node file: %w; `vipd --print-reference` prints one to start from", err)
}

// Parse parses the content of a node file. The file's name is only used in messages.
func Parse(file string, data []byte) (File, error) {
	var f File
	doc := rules.Decode(file, data, &f)
	f.check(doc)
	if err := doc.Err(); err != nil {
		return File{}, err
	}
	return f, nil
}

// With returns the file with what the command line says. Empty values say nothing. A witness uses nothing that needs rights.
func (f File) With(witness bool, advertise, data string) (File, error) {
	if f.Witness = f.Witness || witness; f.Witness {
		f.Fence, f.Realtime, f.ScriptDirs = FenceNone, false, nil
	}
	f.Advertise = cmp.Or(advertise, f.Advertise)
	if data != "" {
		dir, err := filepath.Abs(data)
		if err != nil {
			return File{}, fmt.Errorf("find the directory %s: %w", data, err)
		}
		f.DataDir, f.Socket = dir, filepath.Join(dir, "vipd.sock")
	}
	var doc spec.Document
	f.check(&doc)
	return f, doc.Err()
}

// Resolve fills in the host's name if the file has none. The error is of type spec.Errors and names each key to set by
// hand.
func Resolve(f File) (File, error) { return f.resolve(os.Hostname()) }

func (f File) resolve(host string, err error) (File, error) {
	var doc spec.Document
	if f.Node == "" {
		f.Node, _, _ = strings.Cut(host, ".")
		switch {
		case err != nil:
			doc.Add("node", fmt.Sprintf("the host's name is unknown: %v", err), "set `node` in the node file")
		case spec.NodeName.Check(f.Node) != nil:
			doc.Add("node", fmt.Sprintf("the host's name, %q, cannot be a node's", spec.Short(f.Node)), "set `node` in the node file")
		}
	}
	if _, err := f.ScriptCredential(); err != nil {
		doc.Add("script_user", err.Error(), "name a user of this host's /etc/passwd, or leave it out")
	}
	return f, doc.Err()
}
