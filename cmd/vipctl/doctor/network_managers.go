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
	const drainFirst = "if even that is too long, run vipctl drain NODE first"
	var found []Finding
	for _, link := range h.links() {
		ifi, err := net.InterfaceByName(link)
		if err != nil {
			continue
		}
		// KeepConfiguration=static does not help, because networkd takes an address with a lifetime for a dynamic one.
		if h.usesNetworkd(ifi.Index) {
			found = append(found, Finding{
				Severity: Note,
				About:    "systemd-networkd",
				Text: fmt.Sprintf("systemd-networkd configures %s: when it is restarted or reconfigures the link, "+
					"the virtual IPs disappear for a few milliseconds until vipd restores them", link),
				Remedy: drainFirst,
			})
		}
		if _, isOurs := ownerOf(link); !isOurs && h.usesNetworkManager(ifi.Index) {
			found = append(found, Finding{
				Severity: Note,
				About:    "NetworkManager",
				Text: fmt.Sprintf("NetworkManager configures %s: when it activates or reapplies the connection, "+
					"the virtual IPs disappear for a few milliseconds until vipd restores them", link),
				Remedy: drainFirst,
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

// usesNetworkd reports whether systemd-networkd manages a link.
func (h Host) usesNetworkd(index int) bool {
	state := readKeyValues(filepath.Join(h.Root, "run/systemd/netif/links", fmt.Sprint(index)))["ADMIN_STATE"]
	return state != "" && state != "unmanaged"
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
