package doctor

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"vipd/bond"
)

// checkBondMembers checks for programs that take interfaces out of the bonds that vipd creates, at boot or when they
// are restarted.
func (h Host) checkBondMembers(context.Context) []Finding {
	var found []Finding
	for _, b := range h.File.Bonds {
		if isBond, isOurs := ownerOf(b.Name); isBond && !isOurs {
			continue // The program that has built the bond keeps its members there.
		}
		for _, m := range b.Members {
			ifi, err := net.InterfaceByName(m.Name)
			if err != nil {
				continue
			}
			for _, manager := range bond.Managers {
				if manager.Configures(h.Root, ifi.Index) {
					found = append(found, Finding{
						Severity: Problem,
						About:    manager.Name,
						Text:     manager.Name + " configures " + m.Name + ", and will remove it from " + b.Name,
						Remedy:   "vipctl bond apply",
					})
				}
			}
		}
	}
	return found
}

// ownerOf reports whether a link is a bond, and whether vipd has created it.
func ownerOf(link string) (isBond, isOurs bool) {
	all, _ := bond.ReadAll(link) // A link that cannot be read counts as any other.
	return all[link].Kind == "bond", all[link].Ours
}

// checkNetworkManagers checks for programs that remove addresses added by other programs.
func (h Host) checkNetworkManagers(context.Context) []Finding {
	var found []Finding
	for _, link := range h.links() {
		ifi, err := net.InterfaceByName(link)
		if err != nil {
			continue
		}
		if state := h.networkdLink(ifi.Index); state != nil && !h.keepsAddresses(state) {
			found = append(found, Finding{
				Severity: Warning,
				About:    "systemd-networkd",
				Text: fmt.Sprintf("systemd-networkd configures %s: when it is restarted or the link comes back, "+
					"it removes the virtual IPs until vipd restores them", link),
				Remedy: dropin(state, "[Network]", "KeepConfiguration=static"),
			})
		}
		if _, isOurs := ownerOf(link); !isOurs && h.usesNetworkManager(ifi.Index) {
			found = append(found, Finding{
				Severity: Note,
				About:    "NetworkManager",
				Text: fmt.Sprintf("NetworkManager configures %s: when it activates or reapplies the connection, "+
					"the virtual IPs disappear for a few milliseconds until vipd restores them", link),
				Remedy: "if even that is too long, run vipctl drain NODE first",
			})
		}
	}
	return found
}

// checkWaitOnline checks whether systemd-networkd-wait-online(8) will time out at boot. It waits two minutes for an
// interface that systemd-networkd manages, and there may be none if vipd creates the host's bonds.
func (h Host) checkWaitOnline(context.Context) []Finding {
	const wait = "systemd-networkd-wait-online"
	_, err := os.Stat(filepath.Join(h.Root, "etc/systemd/system/network-online.target.wants", wait+".service"))
	if err != nil || len(h.File.Bonds) == 0 {
		return nil
	}
	links, err := filepath.Glob(filepath.Join(h.Root, "run/systemd/netif/links/*"))
	if err != nil || len(links) == 0 {
		return nil // systemd-networkd is not running
	}
	for _, link := range links {
		if state := readKeyValues(link)["ADMIN_STATE"]; state != "" && state != "unmanaged" {
			return nil
		}
	}
	return []Finding{{
		Severity: Warning,
		About:    "systemd-networkd",
		Text: "systemd-networkd manages no interface: " +
			"at boot, services that wait for the network start two minutes late",
		Remedy: "systemctl disable " + wait,
	}}
}

// networkdLink returns systemd-networkd's state for a link, or nil if it does not manage the link.
func (h Host) networkdLink(index int) map[string]string {
	state := readKeyValues(filepath.Join(h.Root, "run/systemd/netif/links", fmt.Sprint(index)))
	if state["ADMIN_STATE"] == "" || state["ADMIN_STATE"] == "unmanaged" {
		return nil
	}
	return state
}

// dropin returns a command that adds a setting to the .network file of a link. It writes a drop-in, because the file
// itself may be generated; see systemd.network(5).
func dropin(link map[string]string, section, setting string) string {
	dir := "/etc/systemd/network/" + filepath.Base(link["NETWORK_FILE"]) + ".d"
	return fmt.Sprintf("mkdir -p %s && printf '%%s\\n' '%s' %s >>%s/vipd.conf && networkctl reload",
		dir, section, setting, dir)
}

// keepsAddresses reports whether systemd-networkd keeps addresses of other programs on a link.
func (h Host) keepsAddresses(state map[string]string) bool {
	files := []string{filepath.Join(h.Root, state["NETWORK_FILE"])}
	for _, dir := range []string{"etc", "run", "usr/lib"} {
		dropins, err := filepath.Glob(filepath.Join(h.Root, dir, "systemd/network",
			filepath.Base(state["NETWORK_FILE"])+".d", "*.conf"))
		if err == nil {
			files = append(files, dropins...)
		}
	}
	for _, file := range files {
		if keep := readKeyValues(file)["KeepConfiguration"]; keep == "yes" || keep == "static" {
			return true
		}
	}
	return false
}

// usesNetworkManager reports whether NetworkManager configures a link.
func (h Host) usesNetworkManager(index int) bool {
	return bond.NetworkManager.Configures(h.Root, index)
}

// readKeyValues parses a file of KEY=VALUE lines. The result is empty if the file cannot be read.
func readKeyValues(file string) map[string]string {
	found := map[string]string{}
	text, err := os.ReadFile(file)
	if err != nil {
		return found
	}
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			found[key] = value
		}
	}
	return found
}
