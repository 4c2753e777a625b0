package nodefile

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"vipd/cluster/api"
)

// scriptUser runs scripts unless the node file names another user. If it does not exist, scripts run as nobody. The
// default is never the daemon's user, which can read the cluster secret and send commands.
const scriptUser = "vipd-script"

// httpUser runs the HTTP listener. It differs from scriptUser, which may be able to read cloud credentials.
const httpUser = "vipd-http"

// HTTPCredential returns the user and groups of the HTTP listener. It returns nil if the daemon itself runs as that
// user. If the user does not exist, the listener runs as nobody.
func HTTPCredential() (*syscall.Credential, error) {
	if _, err := user.Lookup(httpUser); err == nil {
		return credentialOf(httpUser)
	}
	return &syscall.Credential{Uid: nobody, Gid: nobody}, nil
}

// nobody is the ID of the user nobody on all distributions (user_namespaces(7), overflowuid).
const nobody = 65534

// ScriptCredential returns the user and groups of scripts. It returns nil if the node file names the daemon's own user.
func (f File) ScriptCredential() (*syscall.Credential, error) {
	if _, err := user.Lookup(scriptUser); f.ScriptUser == "" && err != nil {
		return &syscall.Credential{Uid: nobody, Gid: nobody}, nil
	}
	return credentialOf(cmp.Or(f.ScriptUser, scriptUser))
}

func credentialOf(name string) (*syscall.Credential, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("look up user %s: %w", name, err)
	}
	if u.Uid == strconv.Itoa(os.Geteuid()) {
		return nil, nil
	}
	ids, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("look up the groups of %s: %w", name, err)
	}
	c := &syscall.Credential{Uid: parseID(u.Uid), Gid: parseID(u.Gid)}
	for _, id := range ids {
		c.Groups = append(c.Groups, parseID(id))
	}
	return c, nil
}

// parseID parses a numeric user or group ID. An invalid one yields nobody, never root.
func parseID(id string) uint32 {
	n, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return nobody
	}
	return uint32(n)
}

// Access returns the ownership and permissions of the API socket. It fails if a user or group does not exist.
func (f File) Access() (api.Access, error) {
	mode, err := strconv.ParseUint(f.SocketMode, 8, 32)
	if err != nil {
		return api.Access{}, fmt.Errorf("parse socket_mode: %w", err)
	}
	owner, ownerErr := resolveID("socket_owner", f.SocketOwner, lookupUser)
	group, groupErr := resolveID("socket_group", f.SocketGroup, lookupGroup)
	commandGroup, commandErr := resolveID("command_group", f.CommandGroup, lookupGroup)
	if err := errors.Join(ownerErr, groupErr, commandErr); err != nil {
		return api.Access{}, err
	}
	return api.Access{
		Mode:             os.FileMode(mode),
		Owner:            owner,
		Group:            group,
		CommandGroup:     commandGroup,
		CommandGroupName: f.CommandGroup,
	}, nil
}

// resolveID returns the ID of a user or group that a key gives by name or by number. It returns nil if name is empty.
func resolveID(key, name string, lookup func(name string) (id string, err error)) (*uint32, error) {
	if name == "" {
		return nil, nil
	}
	if _, err := strconv.ParseUint(name, 10, 32); err == nil {
		return new(parseID(name)), nil
	}
	id, err := lookup(name)
	if err != nil {
		return nil, fmt.Errorf("%s in the node file: %w; use a name that exists on this host, or a numeric ID", key, err)
	}
	return new(parseID(id)), nil
}

func lookupUser(name string) (string, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return "", err
	}
	return u.Uid, nil
}

func lookupGroup(name string) (string, error) {
	g, err := user.LookupGroup(name)
	if err != nil {
		return "", err
	}
	return g.Gid, nil
}
