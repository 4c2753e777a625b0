// Package nodefile reads the node file, which configures one vipd daemon: its name, addresses, directories, users and
// bonds.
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

// DefaultPath is the default location of the node file.
const DefaultPath = "/etc/vipd/vipd.yaml"

// File is the content of a node file. reference.yaml documents each key.
type File struct {
	// Node is the node's name. If it is empty, Resolve derives it from the host name.
	Node string `yaml:"node"`
	// Listen has the addresses for cluster traffic. Without any, the node follows the source address of the default route.
	Listen []netip.Addr `yaml:"listen"`
	// Advertise is the HOST or HOST:PORT at which other nodes reach the gossip port. Empty means the first of Listen.
	Advertise   string `yaml:"advertise"`
	GossipPort  int    `yaml:"gossip_port"`  // UDP and TCP, for memberlist and lease renewals
	ClusterPort int    `yaml:"cluster_port"` // TCP, for Raft and RPCs
	DataDir     string `yaml:"data_dir"`

	// Socket is the path of the API socket. The next four fields determine who may use it; see File.Access.
	Socket       string `yaml:"socket"`
	SocketOwner  string `yaml:"socket_owner"`
	SocketGroup  string `yaml:"socket_group"`
	SocketMode   string `yaml:"socket_mode"` // octal
	CommandGroup string `yaml:"command_group"`

	Labels   map[string]string `yaml:"labels"` // matched by the selectors of groups
	Witness  bool              `yaml:"witness"`
	Fence    Fence             `yaml:"fence"`
	Realtime bool              `yaml:"realtime"`

	// ScriptDirs lists the only directories from which scripts may run.
	ScriptDirs []string `yaml:"script_dirs"`
	// ScriptUser runs the scripts. If it is empty, File.ScriptCredential chooses an unprivileged user.
	ScriptUser string `yaml:"script_user"`
	// Services lists the only systemd units that a group may start and stop.
	Services []string `yaml:"services"`

	Log     Log           `yaml:"log"`
	HTTP    HTTP          `yaml:"http"`
	Cluster Cluster       `yaml:"cluster"`
	Bonds   []bond.Config `yaml:"bonds"`
}

// Fence selects what blocks the virtual IPs when the lease expires.
type Fence string

// The values of Fence.
const (
	FenceNFTables Fence = "nftables"
	FenceNone     Fence = "none"
)

// Log configures the daemon's log.
type Log struct {
	Level  string `yaml:"level"`  // debug, info, warn or error
	Format string `yaml:"format"` // text or json
}

// Defaults returns the settings of a host without a node file.
func Defaults() File {
	f, err := Parse("", nil)
	if err != nil {
		panic(err) // An empty file is always valid.
	}
	return f
}

//go:embed reference.yaml
var reference string

// Reference returns a node file that explains every key and sets it to its default.
func Reference() string { return reference }

// Load reads a node file. A missing file is an error, except at DefaultPath, where it counts as empty. If the content
// is invalid, the error is a spec.Errors. Use Resolve to fill in the settings that depend on the host.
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
	for i, unit := range f.Services {
		f.Services[i] = spec.WithUnitType(unit)
	}
	f.check(doc)
	if err := doc.Err(); err != nil {
		return File{}, err
	}
	return f, nil
}

// WithFlags overrides settings with command-line flags, and ignores those that have the zero value. On a witness, it
// also disables the features that need privileges.
func (f File) WithFlags(witness bool, advertise, data string) (File, error) {
	f.Witness = f.Witness || witness
	if f.Witness {
		f.Fence = FenceNone
		f.Realtime = false
		f.ScriptDirs = nil
	}
	f.Advertise = cmp.Or(advertise, f.Advertise)
	if data != "" {
		dir, err := filepath.Abs(data)
		if err != nil {
			return File{}, fmt.Errorf("resolve the path %s: %w", data, err)
		}
		f.DataDir = dir
		f.Socket = filepath.Join(dir, "vipd.sock")
	}
	var doc spec.Document
	f.check(&doc)
	return f, doc.Err()
}

// Resolve derives the node's name from the host name if the file sets none, and checks that the script user exists. The
// error is a spec.Errors.
func Resolve(f File) (File, error) { return f.resolve(os.Hostname()) }

func (f File) resolve(host string, hostErr error) (File, error) {
	var doc spec.Document
	if f.Node == "" {
		f.Node, _, _ = strings.Cut(host, ".")
		switch {
		case hostErr != nil:
			doc.Add("node", fmt.Sprintf("cannot read the host name: %v", hostErr), "set `node` in the node file")
		case spec.NodeName.Check(f.Node) != nil:
			doc.Add("node", fmt.Sprintf("the host name %q is not a valid node name", spec.Short(f.Node)),
				"set `node` in the node file")
		}
	}
	if _, err := f.ScriptCredential(); err != nil {
		doc.Add("script_user", err.Error(), "name a user in this host's /etc/passwd, or remove the key")
	}
	return f, doc.Err()
}
