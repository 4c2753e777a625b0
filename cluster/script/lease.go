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

// A tether is a pipe to a shell that runs a script. The shell kills its session when the pipe is closed. Unlike a
// signal, that also works if this process is killed, and it reaches a transient unit without a request to systemd.
type tether struct {
	lease     *Lease
	ownEnd    *os.File
	scriptEnd *os.File // must be the shell's standard input
	wasCut    chan struct{}
}

// tetheredShell runs its arguments as a command, and exits with that command's status. It survives SIGTERM, which is
// meant for the command. The shell leads its session, whose ID is the fourth field after the name in proc_pid_stat(5).
const tetheredShell = `exec 3<&0 4>&2 </dev/null 2>/dev/null
(
	trap '' TERM
	read -r line <&3
	for process in /proc/[0-9]*; do
		read -r line <$process/stat && set -- ${line##*) } && [ "$4" = $$ ] && [ "$3" != $$ ] && kill -KILL "-$3"
	done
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
