package storage

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestMaxLeaseSurvivesReopening(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	c := r.Voter
	diff(t, "initial MaxLease", time.Duration(0), c.MaxLease())
	for _, lease := range []time.Duration{time.Second, 3*time.Second + 1, 280 * time.Millisecond} {
		check(t, c.SetMaxLease(lease))
		diff(t, "MaxLease", lease, c.MaxLease())
		diff(t, "MaxLease after a kill", lease, openStores(t, open(t, copyDir(t, path))).Voter.MaxLease())
	}
	check(t, errors.Join(r.Close(), d.Close()))
	next := openStores(t, open(t, path)).Voter
	diff(t, "MaxLease of the next process", 280*time.Millisecond, next.MaxLease())
	diff(t, "Opened", uint64(2), next.Opened())
}

func TestDamagedVoterFileNamesFileAndRemedy(t *testing.T) {
	d := open(t, t.TempDir())
	for name, content := range map[string][]byte{
		"empty": nil, "text": []byte("280ms\n"), "zeros": make([]byte, voterFileSize),
	} {
		check(t, os.WriteFile(d.file("voter"), content, 0o600))
		_, err := d.OpenRaft(hclog.NewNullLogger())
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), d.file("voter")) ||
			!strings.Contains(err.Error(), "vipctl remove") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// After a failed write the old value remains in effect, and the next write may succeed.
func TestMaxLeaseOnBrokenDisk(t *testing.T) {
	disk := &brokenDisk{Disk: hostDisk{}}
	path := t.TempDir()
	d, err := OpenOn(disk, path)
	check(t, err)
	c := openStores(t, d).Voter
	check(t, c.SetMaxLease(time.Second))
	disk.err = errors.New("no space left")
	if err := c.SetMaxLease(time.Minute); !errors.Is(err, disk.err) {
		t.Errorf("on a full disk: %v", err)
	}
	diff(t, "MaxLease", time.Second, c.MaxLease())
	disk.err = nil
	check(t, c.SetMaxLease(time.Minute))
	diff(t, "MaxLease after a kill", time.Minute, openStores(t, open(t, copyDir(t, path))).Voter.MaxLease())
}

// brokenDisk fails every SyncData while err is set.
type brokenDisk struct {
	Disk
	err error
}

func (b *brokenDisk) SyncData(f *os.File) error { return errors.Join(b.err, b.Disk.SyncData(f)) }
