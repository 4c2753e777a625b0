package script

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"sync"
)

// ErrLeaseEnded means that a leased script was killed, or was not started, because this node had no lease.
var ErrLeaseEnded = errors.New("this node's lease has ended")

// A Lease limits the life of the scripts that must never run on two nodes at once. Such a script gets SIGKILL, with its
// session, when End is called or when this process dies. It is safe for concurrent use.
type Lease struct {
	isValid func() bool

	mu     sync.Mutex
	period context.Context // lasts until the next call of End
	end    context.CancelFunc
}

// NewLease returns a Lease. isValid reports whether a leased script may start now. The caller calls End whenever that
// stops being true.
func NewLease(isValid func() bool) *Lease {
	l := &Lease{isValid: isValid}
	l.period, l.end = context.WithCancel(context.Background())
	return l
}

// End kills the leased scripts that are running.
func (l *Lease) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end()
	l.period, l.end = context.WithCancel(context.Background())
}

// current returns a context that ends with the lease. It has ended already if there is none.
func (l *Lease) current() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isValid() {
		return noLease()
	}
	return l.period
}

func noLease() context.Context {
	lease, end := context.WithCancel(context.Background())
	end()
	return lease
}

// tetheredShell runs its arguments as a command, and exits with that command's status. It survives SIGTERM, which is
// meant for the command. When the pipe is closed, a subshell kills the shell's descendants and the process groups that
// they lead. Only a signal for the group reaches a child that is being forked. The subshell follows
// proc_tid_children(5), because searching all processes for the session would take too long on a large host.
const tetheredShell = `exec 3<&0 4>&2 </dev/null 2>/dev/null
end() {
	kill -STOP $1
	for list in /proc/$1/task/*/children; do
		children=
		read -r children <$list
		for child in $children; do [ $child = "$self" ] || end $child; done
	done
	kill -KILL $1 -$1
}
(
	trap '' TERM HUP
	read -r self line </proc/self/stat
	read -r line <&3
	end $$
	kill -KILL 0
) >/dev/null 4>&- &
trap : TERM
(exec "$@" 2>&4 3<&- 4>&-)
status=$?
kill -KILL $!
wait $!
exit $status`

// tether makes cmd run in a shell that kills it when its standard input is closed, and closes that when lease ends. Unlike a signal,
// that also works if this process is killed. The caller calls untie after cmd has exited.
func tether(lease context.Context, cmd *exec.Cmd) (untie func(), err error) {
	scriptEnd, ownEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.Path = "/bin/sh"
	cmd.Args = append([]string{cmd.Path, "-c", tetheredShell, "vipd-lease"}, cmd.Args...)
	cmd.Stdin = scriptEnd
	cmd.SysProcAttr.Pdeathsig = 0 // The shell has to outlive this process to find its descendants.
	stop := context.AfterFunc(lease, func() { ownEnd.Close() })
	return func() {
		stop()
		ownEnd.Close()
		scriptEnd.Close()
	}, nil
}
