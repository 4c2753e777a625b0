package nodefile

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"vipd/cluster/core/link"
	"vipd/cluster/spec"
)

// Schema returns the JSON Schema of a node file.
func Schema() *spec.JSONSchema { return rules.Schema("vipd node file", File{}) }

// Changes returns the differences between two node files, in the order of the keys. A change of the bonds lists only
// their names.
func Changes(before, after File) []spec.KeyChange {
	changes := rules.Changes("", &before, &after)
	for i := range changes {
		if changes[i].Key == "bonds" {
			changes[i].Before = bondNames(before)
			changes[i].After = bondNames(after)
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

var portRange = spec.Bound{Min: 1, Max: 65535}

// maxSocketPath is the size of sun_path without its terminating NUL (unix(7)).
const maxSocketPath = 107

// rules holds the limits and the default of each key.
var rules = spec.Rules{
	"node":                     spec.NodeName,
	"listen":                   {TakesOne: true},
	"gossip_port":              portRange.WithDefault(7956),
	"cluster_port":             portRange.WithDefault(7957),
	"data_dir":                 {Default: defaultDataDir},
	"socket":                   {Default: "/run/vipd/vipd.sock"},
	"socket_mode":              {Default: "0660"},
	"fence":                    {OneOf: []any{string(FenceNFTables), string(FenceNone)}, Default: string(FenceNFTables)},
	"realtime":                 {Default: true},
	"script_dirs":              {Default: []string{"/etc/vipd/scripts", "/usr/share/vipd/attach"}},
	"services":                 {TakesOne: true},
	"log.level":                {OneOf: []any{"debug", "info", "warn", "error"}, Default: "info"},
	"log.format":               {OneOf: []any{"text", "json"}, Default: "text"},
	"http.listen":              httpListen,
	"bonds[].name":             spec.InterfaceName,
	"bonds[].members[].name":   spec.InterfaceName,
	"bonds[].addresses[]":      network,
	"bonds[].mode":             bondChoice,
	"bonds[].primary_reselect": bondChoice,
	"bonds[].arp_validate":     bondChoice,
	"bonds[].arp_all_targets":  bondChoice,
	"bonds[].lacp_rate":        bondChoice,
	"bonds[].ad_select":        bondChoice,
	"bonds[].xmit_hash_policy": bondChoice,
	"bonds[].fail_over_mac":    bondChoice,
	"bonds[].miimon":           millis,
	"bonds[].up_delay":         millis,
	"bonds[].down_delay":       millis,
	"bonds[].arp_interval":     millis,
	"bonds[].peer_notif_delay": millis,
	"bonds[].lp_interval":      seconds,
}

// check validates each value, and the constraints between them.
func (f *File) check(doc *spec.Document) {
	rules.Check(doc, f)
	f.checkListen(doc)
	if f.Advertise != "" {
		_, _, err := splitAdvertised(f.Advertise)
		doc.AddError("advertise", err)
	}
	if f.GossipPort == f.ClusterPort { // both listen on TCP
		key := "cluster_port"
		if !doc.Has(key) {
			key = "gossip_port"
		}
		doc.Add(key, fmt.Sprintf("`gossip_port` and `cluster_port` are both %d", f.GossipPort), "use different ports")
	}
	doc.AddError("data_dir", spec.CheckPath(f.DataDir, "/var/lib/vipd"))
	doc.AddError("socket", spec.CheckPath(f.Socket, "/run/vipd/vipd.sock"))
	if len(f.Socket) > maxSocketPath {
		doc.Add("socket", fmt.Sprintf("the path has %d bytes", len(f.Socket)),
			fmt.Sprintf("the kernel allows %d; choose a shorter one", maxSocketPath))
	}
	if mode, err := strconv.ParseUint(f.SocketMode, 8, 32); err != nil || mode > 0o777 || mode&0o600 != 0o600 {
		doc.Add("socket_mode",
			fmt.Sprintf("%q is not a mode that lets the owner read and write", spec.Short(f.SocketMode)),
			`write it in octal and in quotes, as "0660"`)
	}
	for i, dir := range f.ScriptDirs {
		doc.AddError(fmt.Sprintf("script_dirs[%d]", i), spec.CheckPath(dir, "/etc/vipd/scripts"))
	}
	for i, unit := range f.Services {
		doc.AddError(fmt.Sprintf("services[%d]", i), cmp.Or(spec.UnitName.Check(unit), spec.CheckService(unit)))
	}
	for key, value := range f.Labels {
		doc.AddError(spec.JoinKeys("labels", key), spec.Label.Check(key))
		doc.AddError(spec.JoinKeys("labels", key), spec.Label.Check(value))
	}
	f.HTTP.check(doc)
	f.Cluster.check(doc)
	if f.Witness && len(f.Cluster.Members) > 0 {
		doc.Add("cluster", "a witness must not have the cluster secret",
			"remove this section, leave the witness out of `members` on the hosts, and add it with `vipctl witness`")
	}
	f.checkBonds(doc)
}

func (f *File) checkListen(doc *spec.Document) {
	if len(f.Listen) > link.MaxAddresses {
		doc.Add("listen", fmt.Sprintf("has %d addresses", len(f.Listen)), fmt.Sprintf("use at most %d", link.MaxAddresses))
		return
	}
	for i, ip := range f.Listen {
		switch {
		case !ip.IsValid(): // The decoder has reported that.
		case slices.Index(f.Listen, ip) < i:
			doc.Add("listen", fmt.Sprintf("has %s twice", ip), "list each address once")
		case ip.IsLoopback() != f.Listen[0].IsLoopback() && f.Listen[0].IsValid():
			doc.Add("listen", "has a loopback address beside others", "remove it, because other nodes cannot reach it")
		default:
			doc.AddError("listen", checkUnicast(ip))
		}
	}
}

// checkUnicast returns a Problem if peers cannot reach a node at ip.
func checkUnicast(ip netip.Addr) error {
	linkLocalIPv4 := ip.Is4() && ip.IsLinkLocalUnicast() // A link-local IPv6 address would need a zone.
	if !ip.Is4In6() && (ip.IsGlobalUnicast() || ip.IsLoopback() || linkLocalIPv4) {
		return nil
	}
	return spec.Problem{
		Text:   fmt.Sprintf("other nodes cannot reach a host at %s", ip),
		Remedy: "use one of the host's own unicast addresses",
	}
}
