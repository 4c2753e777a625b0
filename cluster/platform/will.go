package platform

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Will keeps the datagrams that another process sends after the daemon has died.
type Will interface {
	// Leave replaces the datagrams. After an error, either the old ones are left or none.
	Leave([]Datagram) error
}

// NoWill is the Will of a daemon after which nobody cleans up.
type NoWill struct{}

// Leave implements Will.
func (NoWill) Leave([]Datagram) error { return nil }

// Datagram is a UDP packet that is ready to be sent.
type Datagram struct {
	From    netip.Addr     `json:"from"`
	To      netip.AddrPort `json:"to"`
	Payload []byte         `json:"payload"`
}

// Send sends the datagram from any port.
func (d Datagram) Send() error {
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: d.From.AsSlice()}, net.UDPAddrFromAddrPort(d.To))
	if err != nil {
		return err
	}
	_, err = conn.Write(d.Payload)
	return errors.Join(err, conn.Close())
}

// WillFile is a Will in a file. The daemon locks that file for as long as it lives, and so does a process that executes the will. A
// will is therefore never executed beside its author, and the next daemon waits until it has been.
type WillFile struct {
	file   *os.File
	origin string
}

// willText is the content of a WillFile.
type willText struct {
	// Origin tells the file from a copy, whose author may be alive on another host.
	Origin    string     `json:"origin"`
	Datagrams []Datagram `json:"datagrams"`
}

// originOf identifies a file and the host's boot. It fails for a file that has been deleted.
func originOf(file *os.File) (string, error) {
	var stat unix.Stat_t
	boot, err := hostKernel{}.BootID()
	if err = errors.Join(err, unix.Fstat(int(file.Fd()), &stat)); err == nil && stat.Nlink == 0 {
		err = os.ErrNotExist
	}
	return fmt.Sprint(boot, " ", stat.Dev, " ", stat.Ino), err
}

const (
	// executionTime is how long a daemon waits for its predecessor's will. It then uses a new file.
	executionTime = 3 * time.Second
	// exitTime is how long the lock may outlast the daemon's other files.
	exitTime = 100 * time.Millisecond
)

// CreateWill returns an empty WillFile. The caller must be the only daemon that uses the path.
func CreateWill(path string) (*WillFile, error) {
	if previous, err := os.Open(path); err == nil {
		defer previous.Close()
		_ = lock(previous, executionTime) // A will that is executed late can interrupt this daemon's addresses, but no more.
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	origin, err := originOf(file)
	if err := errors.Join(err, lock(file, exitTime)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &WillFile{file, origin}, nil
}

// Leave implements Will. A daemon that dies during the call leaves none, because half of the text does not parse.
func (w *WillFile) Leave(datagrams []Datagram) error {
	if err := w.file.Truncate(0); err != nil || len(datagrams) == 0 {
		return err
	}
	text, err := json.Marshal(willText{w.origin, datagrams})
	if err == nil {
		_, err = w.file.WriteAt(text, 0)
	}
	return err
}

// Close withdraws the will, and releases the lock.
func (w *WillFile) Close() error { return errors.Join(w.Leave(nil), w.file.Close()) }

// ExecuteWill calls execute with the will in a file, unless there is none or a daemon is running. It then deletes the will.
func ExecuteWill(path string, execute func([]Datagram)) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.Size() == 0 || lock(file, exitTime) != nil {
		return
	}
	origin, err := originOf(file) // That fails if the next daemon has started meanwhile.
	var will willText
	if err == nil && json.NewDecoder(file).Decode(&will) == nil && will.Origin == origin {
		execute(will.Datagrams)
		_ = file.Truncate(0) // The next daemon deletes it too.
	}
}

// lock polls, because flock(2) has no timeout.
func lock(file *os.File, timeout time.Duration) error {
	for began := time.Now(); ; time.Sleep(time.Millisecond / 4) {
		if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil || time.Since(began) > timeout {
			return os.NewSyscallError("flock", err)
		}
	}
}
