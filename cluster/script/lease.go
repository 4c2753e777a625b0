package script

import (
	"errors"
	"fmt"
	"os"
	"sync"
)

// ErrLeaseEnded means that a leased script was killed, or was not started, because this node had no lease.
var ErrLeaseEnded = errors.New("this node's lease has ended")

// A Lease limits the life of the scripts that must never run on two nodes at once. Such a script gets SIGKILL, with its
// session, when End is called or when this process dies. It is safe for concurrent use.
type Lease struct {
	isValid func() bool

	mu      sync.Mutex
	tethers map[*tether]bool
}

// NewLease returns a Lease. isValid reports whether a leased script may start now. The caller calls End whenever that
// stops being true.
func NewLease(isValid func() bool) *Lease {
	return &Lease{isValid: isValid, tethers: map[*tether]bool{}}
}

// End kills the leased scripts that are running.
func (l *Lease) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for t := range l.tethers {
		close(t.wasCut)
		t.ownEnd.Close()
	}
	clear(l.tethers)
}

// A tether is a pipe to a shell that runs a script. The shell kills the script when the pipe is closed. Unlike a
// signal, that also works if this process is killed, and it reaches a transient unit without a request to systemd.
type tether struct {
	lease     *Lease
	ownEnd    *os.File
	scriptEnd *os.File // must be the shell's standard input
	wasCut    chan struct{}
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

// newTether returns a tether that End will cut. The caller closes it.
func (l *Lease) newTether() (*tether, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isValid() {
		return nil, ErrLeaseEnded
	}
	scriptEnd, ownEnd, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCannotRun, err)
	}
	t := &tether{lease: l, ownEnd: ownEnd, scriptEnd: scriptEnd, wasCut: make(chan struct{})}
	l.tethers[t] = true
	return t, nil
}

// wrap returns a command line that runs line in the shell.
func (t *tether) wrap(line []string) []string {
	return append([]string{"/bin/sh", "-c", tetheredShell, "vipd-lease"}, line...)
}

// cut returns a channel that is closed when the lease ends. It returns nil for a nil tether.
func (t *tether) cut() <-chan struct{} {
	if t == nil {
		return nil
	}
	return t.wasCut
}

func (t *tether) close() {
	t.lease.mu.Lock()
	defer t.lease.mu.Unlock()
	delete(t.lease.tethers, t)
	t.ownEnd.Close()
	t.scriptEnd.Close()
}
