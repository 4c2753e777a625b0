package unit

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip/clock"
)

// PermitDir is where the daemon and the keepers meet.
const PermitDir Permits = "/run/vipd/units"

// Permits implements [platform.Permits] with a file for each unit in a directory. The file has a [clock.Deadline], followed by the
// addresses as text. An upgrade under a restart-hold passes it from one release to the next.
type Permits string

type permit struct {
	*clock.Deadline
	file *os.File
}

// Open implements [platform.Permits].
func (dir Permits) Open(unit string) (platform.Permit, error) {
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		return nil, err
	}
	p, err := dir.open(unit, os.O_CREATE)
	if err != nil {
		return nil, err
	}
	return p, nil
}

func (dir Permits) open(unit string, flags int) (*permit, error) {
	file, err := os.OpenFile(filepath.Join(string(dir), filepath.Base(unit)), os.O_RDWR|unix.O_NOFOLLOW|flags, 0o600)
	if err != nil {
		return nil, err
	}
	// A page that a full tmpfs cannot provide would otherwise crash the first write to the mapping.
	if err := unix.Fallocate(int(file.Fd()), 0, 0, clock.DeadlineSize); err != nil {
		return nil, errors.Join(fmt.Errorf("allocate %s: %w", file.Name(), err), file.Close())
	}
	deadline, err := clock.MapDeadline(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &permit{Deadline: deadline, file: file}, nil
}

// Existing implements [platform.Permits].
func (dir Permits) Existing() (units []string) {
	entries, _ := os.ReadDir(string(dir)) // The directory is missing until the first unit has run.
	for _, entry := range entries {
		units = append(units, entry.Name())
	}
	return units
}

// RevokeAll revokes every permit, and returns when the processes of the units are dead. It does not rely on the keepers' word, because
// whatever has killed the daemon may have killed them too.
func (dir Permits) RevokeAll() error { return dir.revokeAll(cgroupRoot) }

// deathTimeout is how long RevokeAll waits for a unit. By then, the default lease has run out anyway.
const deathTimeout = time.Second

func (dir Permits) revokeAll(cgroups string) (err error) {
	for _, errOfUnit := range loop.Parallel(dir.Existing(), func(unit string) error { return dir.revokeAndWait(cgroups, unit) }) {
		err = errors.Join(err, errOfUnit)
	}
	return err
}

// revokeAndWait ignores the processes that start after the kill, which are the unit's stop commands.
func (dir Permits) revokeAndWait(cgroups, unit string) error {
	p, err := dir.open(unit, 0)
	if err != nil {
		return err
	}
	defer p.Close()
	doomed, err := processesOf(cgroups, unit)
	if err != nil {
		return err
	}
	p.Expire()
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		switch alive, err := processesOf(cgroups, unit); {
		case err != nil:
			return err
		case !slices.ContainsFunc(alive, func(pid string) bool { return slices.Contains(doomed, pid) }):
			return p.Revoke()
		case time.Since(began) > deathTimeout:
			return fmt.Errorf("%s is still running", unit)
		}
	}
}

func (p *permit) SetAddresses(ips []netip.Addr) error {
	var text []byte
	for _, ip := range ips {
		text = append(ip.AppendTo(text), '\n')
	}
	_, err := p.file.WriteAt(text, clock.DeadlineSize)
	return errors.Join(err, p.file.Truncate(int64(clock.DeadlineSize+len(text))))
}

func (p *permit) Addresses() (ips []netip.Addr) {
	text, _ := io.ReadAll(io.NewSectionReader(p.file, clock.DeadlineSize, math.MaxInt32))
	for line := range strings.FieldsSeq(string(text)) {
		ip, _ := netip.ParseAddr(line) // No host is ever granted the zero Addr.
		ips = append(ips, ip)
	}
	return ips
}

// keeperTimeout is how long a keeper may take to kill its unit. It needs less than a millisecond of CPU time.
const keeperTimeout = 2 * time.Second

func (p *permit) Revoke() error {
	p.Expire()
	for began := time.Now(); unix.Flock(int(p.file.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil; time.Sleep(time.Millisecond) {
		if time.Since(began) > keeperTimeout {
			return fmt.Errorf("%s has not killed its unit within %v", keeperOf(filepath.Base(p.file.Name())), keeperTimeout)
		}
	}
	return os.Remove(p.file.Name()) // This comes last, so that the next process waits too if this one dies.
}

func (p *permit) Close() error { return errors.Join(p.Deadline.Close(), p.file.Close()) }
