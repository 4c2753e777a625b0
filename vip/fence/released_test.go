package fence

import (
	"errors"
	"net/netip"
	"os"
	"testing"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"vipd/e2e/frozen"
	"vipd/vip/internal/nstest"
)

// A restart-hold keeps the addresses through an upgrade only if the new daemon adopts the tables of the old one. Their
// shape depends on the kernel, so the sample has the netlink messages that create them.
func TestTablesOfFormerReleases(t *testing.T) {
	write := func() []byte {
		var tx transaction
		record := func(batch []netlink.Message) ([]netlink.Message, error) {
			for _, m := range batch {
				if m.Header.Type>>8 == unix.NFNL_SUBSYS_NFTABLES {
					m.Header = netlink.Header{Type: m.Header.Type, Flags: m.Header.Flags &^ (netlink.Acknowledge | netlink.Echo)}
					tx.messages = append(tx.messages, m)
				}
			}
			return nil, nil
		}
		c, err := nftables.New(nftables.WithTestDial(record))
		check(t, err)
		f := newFence(Options{Guard: []netip.Addr{vipV4}, Shared: vips2})
		for _, table := range f.tables {
			check(t, table.create(c, f.addresses, patternsOf(f.addresses)))
		}
		check(t, c.Flush())
		for _, table := range f.tables {
			table.timers.addCommands(&tx)
		}
		return frozen.JSON(t, tx.messages)
	}
	layout := frozen.Marker{Name: "layout in this test", Value: 3}
	frozen.Samples(t, "tables.json", layout, write, func(t *testing.T, sample []byte) {
		nstest.Enter(t)
		var w writer
		defer w.close()
		check(t, w.commit(func(tx *transaction) { tx.messages = frozen.Parse[[]netlink.Message](t, sample) }))
		// Adopt looks at the timers last, and those of the sample are not running.
		if _, err := Adopt(Options{}); !errors.Is(err, ErrShut) {
			t.Errorf("got %v, want ErrShut. Keep the shape of the tables, or let Adopt accept the former one", err)
		}
	})
}

// The tables of a former release are converted while they are in use.
func TestEveryPathDuringAnUpgrade(t *testing.T) {
	sample, err := os.ReadFile("testdata/released/tables-1.json")
	check(t, err)
	eachPath(t, pathsToVary(), func(t *testing.T, r *route) {
		var w writer
		defer w.close()
		check(t, w.commit(func(tx *transaction) { tx.messages = frozen.Parse[[]netlink.Message](t, sample) }))
		former := newFence(Options{})
		check(t, former.reader.read(former.loadAddresses))
		check(t, former.Open(after(waitTimeout)))
		check(t, w.commit(func(tx *transaction) {
			addTo(guarded).queue(tx, former.tables, vips)
			addTo(held).queue(tx, former.tables, vips)
		}))
		former.Detach()
		established := r.connect()

		f, err := r.adopt(t)
		check(t, err)
		for _, step := range []func() error{
			func() error { return f.Guard(vips, nil) },
			f.Upgrade,
			func() error { return f.Guard(vips2, nil) },
		} {
			check(t, step())
			check(t, f.Extend(after(waitTimeout)))
			check(t, f.Verify())
		}
		f.Detach()
		f, err = r.adopt(t)
		check(t, err)
		if f.hasFirstLayout {
			t.Error("the tables were not converted")
		}
		if !established.request() || !established.reply() || droppedBy(t) != 0 {
			t.Error("the upgrade has interrupted the holder")
		}
		check(t, f.Shut())
		if established.request() || established.reply() {
			t.Error("the host serves without a lease")
		}
	})
}
