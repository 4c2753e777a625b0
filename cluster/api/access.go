package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"slices"
	"strconv"
	"unsafe"

	"vipd/cluster/core/state"

	"golang.org/x/sys/unix"
)

// Caller is the process at the other end of a connection, as reported by the kernel: its user and groups when it
// connected, or began to listen.
type Caller struct {
	PID    int
	UID    uint32
	groups []uint32
}

// Name returns the user's name, or its number if it has no name.
func (c Caller) Name() string {
	id := strconv.FormatUint(uint64(c.UID), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// source identifies the user in connection limits and in the log.
func (c Caller) source() string { return "user " + strconv.FormatUint(uint64(c.UID), 10) }

type callerKey struct{}

// CallerOf returns the caller whose request led to ctx. ok is false if there was no request.
func CallerOf(ctx context.Context) (Caller, bool) {
	c, ok := ctx.Value(callerKey{}).(Caller)
	return c, ok
}

// By returns the value for state.Command.By: the user of the socket if a request led to ctx, and otherwise the node.
func By(ctx context.Context, node string) string {
	caller, known := CallerOf(ctx)
	if !known {
		return node
	}
	return state.Actor{User: caller.Name(), UID: caller.UID, Node: node}.Text()
}

// PeerOf returns the process at the other end (unix(7), SO_PEERCRED and SO_PEERGROUPS).
func PeerOf(conn *net.UnixConn) (Caller, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return Caller{}, err
	}
	var cred *unix.Ucred
	var groups []uint32
	var credErr, groupsErr error
	err = raw.Control(func(fd uintptr) {
		cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		groups, groupsErr = peerGroups(fd)
	})
	if err = errors.Join(err, credErr, groupsErr); err != nil {
		return Caller{}, fmt.Errorf("identify the process at the other end of the socket: %w", err)
	}
	return Caller{PID: int(cred.Pid), UID: cred.Uid, groups: append(groups, cred.Gid)}, nil
}

// peerGroups returns the supplementary groups of the other end. Linux allows 65536.
func peerGroups(fd uintptr) ([]uint32, error) {
	for n := 64; ; n *= 4 {
		groups := make([]uint32, n)
		size := uint32(n * 4)
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_PEERGROUPS,
			uintptr(unsafe.Pointer(&groups[0])), uintptr(unsafe.Pointer(&size)), 0)
		switch {
		case errno == 0:
			return groups[:size/4], nil
		case errno == unix.ENOPROTOOPT:
			return nil, nil // A witness may run on Linux before 4.13, where only the primary group is known.
		case errno != unix.ERANGE || n > 1<<16:
			return nil, errno
		}
	}
}

// Access determines who may open the socket, and who may also send commands. The zero value is a socket with mode 0660
// that belongs to the daemon's user and group, and accepts commands only from root and that user.
type Access struct {
	Mode  os.FileMode // 0 means 0660
	Owner *uint32     // nil means the daemon's user
	Group *uint32     // nil means the daemon's group
	// CommandGroup, if set, is a group whose members may also send commands. CommandGroupName is its name.
	CommandGroup     *uint32
	CommandGroupName string
	// OnlyUser, if set, is the only user who may connect. That user has read-only access.
	OnlyUser *uint32
}

func (a Access) mayCommand(c Caller) bool {
	if a.OnlyUser != nil {
		return false
	}
	inCommandGroup := a.CommandGroup != nil && slices.Contains(c.groups, *a.CommandGroup)
	return c.UID == 0 || int(c.UID) == os.Geteuid() || inCommandGroup
}

// permissionError tells a caller who may not send commands how to get the permission.
func (a Access) permissionError(c Caller) error {
	remedy := "run vipctl as root, or set `command_group` in the node file to a group of users who may"
	if a.CommandGroup != nil {
		remedy = "run vipctl as root or a member of the group " + a.CommandGroupName
	}
	return fmt.Errorf("%s may read the status but not send commands: %s", c.Name(), remedy)
}

func (a Access) setOwnerAndMode(path string) error {
	owner, group := -1, -1 // no change
	if a.Owner != nil {
		owner = int(*a.Owner)
	}
	if a.Group != nil {
		group = int(*a.Group)
	}
	if err := os.Lchown(path, owner, group); err != nil {
		return fmt.Errorf("set the owner of the socket: %w; "+
			"that requires root, CAP_CHOWN, or a group that the daemon's user belongs to", err)
	}
	if err := os.Chmod(path, cmp.Or(a.Mode, 0o660)); err != nil {
		return fmt.Errorf("set the mode of %s: %w", path, err)
	}
	return nil
}

// IsCommand reports whether a request requires the permission to send commands, because it changes something, reveals
// a secret, or writes to the Raft log. A request type that is not listed here is a command.
func IsCommand(request any) bool {
	switch r := request.(type) {
	case StatusRequest, HealthRequest, MetricsRequest, WhyRequest, SimulateRequest, EventsRequest, ChecksRequest,
		RevisionsRequest, TokenListRequest, SecretStatusRequest, BondsRequest, BondPlanRequest:
		return false
	case SpecRequest:
		return r.Consistent
	case ApplyRequest:
		return !r.DryRun
	case DrainRequest:
		return !r.DryRun
	case ProfileRequest:
		return r.Set != nil
	case VotersRequest:
		return r != VotersRequest{}
	}
	return true
}
