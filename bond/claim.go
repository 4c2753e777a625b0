package bond

// NetworkManager and systemd-networkd go on configuring an interface that has joined a bond. They put its addresses back, and take
// it out of the bond when they restart or give up on DHCP. This file makes them leave the members of vipd's bonds alone. Its files
// are in /run, so a host that boots without the bond gets its former configuration back.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A Manager is a program that configures interfaces.
type Manager struct {
	Name string

	state  string // the directory that describes each interface, by index
	claims func(state string) bool

	file, text string   // the setting that keeps it from an interface, whose name replaces %s in both
	reload     []string // the command that makes it read the setting
	// query is a command that prints "unmanaged" once the program has finished with the interface that is appended to it.
	query []string
}

// The programs that [Claim] knows.
var (
	Managers = []Manager{NetworkManager, networkd}

	NetworkManager = Manager{
		Name: "NetworkManager", state: "/run/NetworkManager/devices",
		claims: func(state string) bool { return strings.Contains(state, "\nmanaged=true\n") },
		file:   "/run/NetworkManager/conf.d/90-vipd-%s.conf", text: "[keyfile]\nunmanaged-devices+=interface-name:=%s\n",
		reload: []string{"nmcli", "general", "reload", "conf"}, query: []string{"nmcli", "--get-values", "GENERAL.STATE", "device", "show"},
	}
	networkd = Manager{
		Name: "systemd-networkd", state: "/run/systemd/netif/links",
		claims: func(state string) bool {
			return strings.Contains(state, "\nADMIN_STATE=") && !strings.Contains(state, "\nADMIN_STATE=unmanaged\n")
		},
		file: "/run/systemd/network/00-vipd-%s.network", text: "[Match]\nName=%s\n[Link]\nUnmanaged=yes\n",
		reload: []string{"networkctl", "reload"}, query: []string{"networkctl", "list"},
	}
)

// Configures reports whether the program configures an interface. root is the root of the file system.
func (m Manager) Configures(root string, index int) bool {
	state, _ := os.ReadFile(filepath.Join(root, m.state, strconv.Itoa(index))) // A program that is not running has no such file.
	return m.claims("\n" + string(state))
}

// Claim takes the members of the bonds that vipd has created away from the network managers, and reports each that it had to take.
// It needs root, and does nothing outside the network namespace in which those programs run.
func Claim(ctx context.Context, progress func(string)) error {
	if !isInHostNamespace() {
		return nil
	}
	all, err := links()
	if err != nil {
		return err
	}
	var members []Link
	for _, index := range slices.Sorted(maps.Keys(all)) {
		if l := all[index]; all[l.master].Kind == "bond" && all[l.master].Ours {
			members = append(members, l)
		}
	}
	for _, m := range Managers {
		err = errors.Join(err, m.giveBackAllBut(members))
		// The members go one at a time, so that the others carry the traffic.
		for _, member := range members {
			if claimErr := m.claim(ctx, member, progress); claimErr != nil {
				return errors.Join(err, fmt.Errorf("take %s from %s: %w", member.Name, m.Name, claimErr))
			}
		}
	}
	return err
}

func isInHostNamespace() bool {
	own, ownErr := os.Stat("/proc/thread-self/ns/net")
	first, firstErr := os.Stat("/proc/1/ns/net")
	return ownErr == nil && firstErr == nil && os.SameFile(own, first)
}

// giveBackAllBut removes the settings for former members.
func (m Manager) giveBackAllBut(members []Link) error {
	files, err := filepath.Glob(fmt.Sprintf(m.file, "*"))
	for _, file := range files {
		if !slices.ContainsFunc(members, func(l Link) bool { return file == fmt.Sprintf(m.file, l.Name) }) {
			err = errors.Join(err, os.Remove(file))
		}
	}
	return err
}

func (m Manager) claim(ctx context.Context, member Link, progress func(string)) error {
	file := fmt.Sprintf(m.file, member.Name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file, fmt.Appendf(nil, m.text, member.Name), 0o644); err != nil || !m.Configures("/", member.Index) {
		return err
	}
	progress(fmt.Sprintf("%s: take %s from %s", member.Master, member.Name, m.Name))
	if _, err := output(ctx, m.reload); err != nil {
		return err
	}
	err := await(func() (bool, error) {
		state, err := output(ctx, append(slices.Clip(m.query), member.Name))
		return strings.Contains(state, "unmanaged"), err
	})
	return errors.Join(err, rejoin(member))
}

func output(ctx context.Context, command []string) (string, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append(cmd.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, out)
	}
	return string(out), nil
}

// rejoin repairs what NetworkManager does when it lets go of a member: it brings the link down, and may take it out of the bond.
func rejoin(member Link) error {
	actual, err := observe(member.Master, member.Name)
	if err != nil {
		return err
	}
	p := &planner{cfg: Config{Name: member.Master}}
	now := actual.Links[member.Name]
	p.clear(now, now.Addresses) // The bond has had them since the member joined.
	if now.Master != member.Master {
		p.join(Link{Name: now.Name, Up: now.Up})
		if prio := atoi(member.Prio); prio != 0 {
			p.do(setPrio(member.Name, 0, prio))
		}
	}
	p.do(setUp(member.Name))
	for _, c := range p.changes {
		if err := c.apply(); err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
	}
	return await(func() (bool, error) {
		s, err := readStatus(member.Master)
		m := s.member(member.Name)
		return !member.Carrier || (m != nil && s.usable(*m)), err
	})
}
