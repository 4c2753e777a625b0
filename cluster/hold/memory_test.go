package hold

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"reflect"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
)

// What was saved counts only in the same boot, for the same data directory.
func TestMemoryOfThePreviousProcess(t *testing.T) {
	m := &parttest.Memory{}
	saved := memoryFile{m, "boot", "i-a", 7, nil, 1}
	if _, known := saved.load(clustertest.Quiet()); known {
		t.Error("there is something before the first process")
	}
	saved.save(promise.VoterMemory{Opened: 3}, clustertest.Quiet())
	for _, c := range []struct {
		name, boot, instance string
		opened               uint64
		known                bool
	}{
		{"the next process", "boot", "i-a", 2, true},
		{"after a reboot", "another", "i-a", 2, false},
		{"another node on this host", "boot", "i-b", 2, false},
		{"after a process with another socket, and so another memory", "boot", "i-a", 3, false},
	} {
		got, known := memoryFile{m, c.boot, c.instance, 8, nil, c.opened}.load(clustertest.Quiet())
		clustertest.Diff(t, c.name, c.known, known)
		if known && (got.Run != 7 || got.Voter.Opened != 3) {
			t.Errorf("%s finds %+v", c.name, got)
		}
	}
	m.Data = m.Data[:len(m.Data)/2]
	if _, known := saved.load(clustertest.Quiet()); known {
		t.Error("half of it counts")
	}
	if _, known := (memoryFile{&unreadable{}, "boot", "i-a", 8, nil, 2}).load(clustertest.Quiet()); known {
		t.Error("what cannot be read counts")
	}
}

type unreadable struct{ parttest.Memory }

func (*unreadable) Load() ([]byte, error) { return nil, errors.New("input/output error") }

// Each field of the memory comes back, also one that is new in package promise. Whatever else is read is refused.
func TestMemoryFormat(t *testing.T) {
	var m memory
	fill(reflect.ValueOf(&m).Elem(), new(uint64))
	data := encodeMemory(m, nil)
	got, err := decodeMemory(data)
	if err != nil {
		t.Fatal(err)
	}
	clustertest.Diff(t, "memory", m, got)
	for n := range len(data) {
		if _, err := decodeMemory(data[:n]); err == nil {
			t.Errorf("%d of %d bytes are taken for a memory", n, len(data))
		}
	}
	if _, err := decodeMemory(append(data, 0)); err == nil {
		t.Error("one byte too many is ignored")
	}
}

// fill sets all that a value consists of to values that differ. Lists get two entries.
func fill(v reflect.Value, last *uint64) {
	*last++
	if ip, is := v.Addr().Interface().(*netip.Addr); is {
		*ip = netip.AddrFrom4([4]byte{10, 0, 0, byte(*last)})
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for _, part := range v.Fields() {
			fill(part, last)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range 2 {
			fill(v.Index(i), last)
		}
	case reflect.String:
		v.SetString(fmt.Sprint(*last))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint64:
		v.SetUint(*last << 40)
	default:
		v.SetInt(int64(*last))
	}
}

// A voter saves what three members claim of a thousand addresses.
func BenchmarkSaveMemory(b *testing.B) {
	var v promise.VoterMemory
	for run := range 3 {
		s := promise.SessionMemory{Run: promise.Run(rand.Uint64()), Number: rand.Uint64(), Claims: make([]promise.Claim, 1000), Grants: make([]promise.GrantMemory, 333)}
		for i := range s.Claims {
			s.Claims[i] = promise.Claim{Address: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Number: uint64(i), Line: uint64(i), Rank: run, Used: true}
		}
		for i := range s.Grants {
			s.Grants[i] = promise.GrantMemory{Change: uint64(i), Grant: promise.Grant{Address: s.Claims[i].Address, Number: uint64(i)}}
		}
		v.Sessions = append(v.Sessions, s)
	}
	f := memoryFile{to: machine.FileStore(filepath.Join(b.TempDir(), "memory"))}
	for b.Loop() {
		if err := f.save(v, clustertest.Quiet()); err != nil {
			b.Fatal(err)
		}
	}
}
