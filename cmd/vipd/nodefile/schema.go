package nodefile

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"vipd/cluster/spec"
)

// Schema is the JSON Schema of a node file.
func Schema() *spec.JSONSchema { return rules.Schema("vipd node file", File{}) }

// Changes returns the differences between two node files in the order of the keys. For bonds it only contains the names.
func Changes(before, after File) []spec.KeyChange {
	changes := rules.Changes("", &before, &after)
	for i := range changes {
		if changes[i].Key == "bonds" {
			changes[i].Before, changes[i].After = bondNames(before), bondNames(after)
		}
	}
	return changes
}

func bondNames(f File) string {
	names := make([]string, len(f.Bonds))
	for i, b := range f.Bonds {
		names[i] = b.Name
	}
	return strings.Join(names, ", ")
}

var port = spec.Bound{Min: 1, Max: 65535}

// maxSocketPath is the size of sun_path without its final zero (unix(7)).
const maxSocketPath = 107

// rules contains the limits of single values, and the defaults.
var rules = spec.Rules{
	"node":                     spec.NodeName,
	"gossip_port":              port.WithDefault(7946),
	"cluster_port":             port.WithDefault(7947),
	"data_dir":                 {Default: "/var/lib/vipd"},
	"socket":                   {Default: "/run/vipd/vipd.sock"},
	"socket_mode":              {Default: "0660"},
	"fence":                    {OneOf: []any{string(FenceNFTables), string(FenceNone)}, Default: string(FenceNFTables)},
	"realtime":                 {Default: true},
	"script_dirs":              {Default: []string{"/etc/vipd/scripts", "/usr/share/vipd/attach"}},
	"log.level":                {OneOf: []any{"debug", "info", "warn", "error"}, Default: "info"},
	"log.format":               {OneOf: []any{"text", "json"}, Default: "text"},
	"http.listen":              httpListen,
	"bonds[].name":             spec.InterfaceName,
	"bonds[].members[].name":   spec.InterfaceName,
	"bonds[].addresses[]":      network,
	"bonds[].miimon":           millis,
	"bonds[].up_delay":         millis,
	"bonds[].down_delay":       millis,
	"bonds[].arp_interval":     millis,
	"bonds[].peer_notif_delay": millis,
	"bonds[].lp_interval":      seconds,
}

// check applies these rules, and those for several values together.
func (f *File) check(doc *spec.Document) {
	rules.Check(doc, f)
	if f.Listen.IsValid() {
		doc.AddError("listen", checkListen(f.Listen))
	}
	if f.Advertise != "" {
		_, _, err := splitAdvertised(f.Advertise)
		doc.AddError("advertise", err)
	}
	if f.GossipPort == f.ClusterPort { // both listen on TCP
		key := "cluster_port"
		if !doc.Has(key) {
			key = "gossip_port"
		}
		doc.Add(key, fmt.Sprintf("%d is the port of gossip and of the cluster", f.GossipPort), "give them different ports")
	}
	doc.AddError("data_dir", spec.CheckPath(f.DataDir, "/var/lib/vipd"))
	doc.AddError("socket", spec.CheckPath(f.Socket, "/run/vipd/vipd.sock"))
	if len(f.Socket) > maxSocketPath {
		doc.Add("socket", fmt.Sprintf("the path has %d bytes", len(f.Socket)), fmt.Sprintf("the kernel allows %d; choose a shorter one", maxSocketPath))
	}
	if mode, err := strconv.ParseUint(f.SocketMode, 8, 32); err != nil || mode > 0o777 || mode&0o600 != 0o600 {
		doc.Add("socket_mode", fmt.Sprintf("%q is not a mode that lets the owner read and write", spec.Short(f.SocketMode)), `write it in octal and in quotes, as "0660"`)
	}
	for i, dir := range f.ScriptDirs {
		doc.AddError(fmt.Sprintf("script_dirs[%d]", i), spec.CheckPath(dir, "/etc/vipd/scripts"))
	}
	for key, value := range f.Labels {
		doc.AddError(spec.JoinKeys("labels", key), spec.Label.Check(key))
		doc.AddError(spec.JoinKeys("labels", key), spec.Label.Check(value))
	}
	f.HTTP.check(doc)
	f.Cluster.check(doc)
	f.checkBonds(doc)
}

// checkListen returns a Problem if peers cannot reach a node at ip.
func checkListen(ip netip.Addr) error {
	if !ip.Is4In6() && (ip.IsGlobalUnicast() || ip.IsLoopback() || ip.Is4() && ip.IsLinkLocalUnicast()) {
		return nil
	}
	return spec.Problem{Text: fmt.Sprintf("other nodes cannot reach a host at %s", ip), Remedy: "write the address of this host at which they do"}
}
