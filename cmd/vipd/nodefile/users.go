package nodefile

import (
	"cmp"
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
		return nil, nil //nolint:nilnil // as documented
	}
	ids, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("look up the groups of %s: %w", name, err)
	}
	c := &syscall.Credential{Uid: number(u.Uid), Gid: number(u.Gid)}
	for _, id := range ids {
		c.Groups = append(c.Groups, number(id))
	}
	return c, nil
}

// number parses a user or group ID from the system's databases.
func number(id string) uint32 {
	n, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return nobody
	}
	return uint32(n)
}

// Access returns the ownership and permissions of the API socket.
func (f File) Access() (api.Access, error) {
	mode, err := strconv.ParseUint(f.SocketMode, 8, 32)
	if err != nil {
		return api.Access{}, fmt.Errorf("read socket_mode: %w", err) // impossible: the node file was checked
	}
	a := api.Access{Mode: os.FileMode(mode), CommandGroupName: f.CommandGroup}
	for _, who := range []struct {
		key, name string
		to        **uint32
	}{{"socket_owner", f.SocketOwner, &a.Owner}, {"socket_group", f.SocketGroup, &a.Group}, {"command_group", f.CommandGroup, &a.CommandGroup}} {
		if who.name == "" {
			continue
		}
		id := who.name
		if _, err := strconv.ParseUint(id, 10, 32); err != nil {
			if id, err = lookup(who.name, who.to == &a.Owner); err != nil {
				return api.Access{}, fmt.Errorf("%s of the node file: %w; name one of this host, or give its number", who.key, err)
			}
		}
		*who.to = new(number(id))
	}
	return a, nil
}

// lookup returns the id of a user or a group.
func lookup(name string, isUser bool) (string, error) {
	if isUser {
		u, err := user.Lookup(name)
		if err != nil {
			return "", err
		}
		return u.Uid, nil
	}
	g, err := user.LookupGroup(name)
	if err != nil {
		return "", err
	}
	return g.Gid, nil
}
