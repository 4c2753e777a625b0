package fence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"vipd/e2e/need"
	"vipd/e2e/poll"
	"vipd/vip/clock"
	"vipd/vip/internal/nstest"
)

// generation returns the generation number of the ruleset, which every transaction increments.
func generation(tb testing.TB) uint32 {
	tb.Helper()
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	check(tb, err)
	defer conn.Close()
	replies, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request},
		Data:   nfgenmsg(unix.AF_UNSPEC, 0),
	})
	check(tb, err)
	attributes, err := netlink.UnmarshalAttributes(replies[0].Data[nfgenmsgSize:])
	check(tb, err)
	return binary.BigEndian.Uint32(attributes[0].Data) // NFTA_GEN_ID
}

// openHolding creates a fence that is open and holds vips.
func (l *lab) openHolding(tb testing.TB, opts Options) *Fence {
	tb.Helper()
	f := l.create(tb, opts)
	check(tb, f.Open(after(waitTimeout)))
	check(tb, f.Pass(vips))
	return f
}

// nft and iptables start over whenever the generation changes while they read, so they would never finish listing a
// large ruleset if renewals changed it.
func TestRenewalKeepsTheGeneration(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	nft(t, l.host, `
		table inet strict { chain in { type filter hook prerouting priority raw; iif lo drop; }; }
		table arp strict { chain in { type filter hook input priority 0; iif lo drop; }; }`)
	f := l.openHolding(t, Options{})
	before := generation(t)
	for _, lease := range []time.Duration{waitTimeout, maxTimeout, waitTimeout / 2, waitTimeout} {
		check(t, f.Extend(after(lease)))
	}
	wantReplies(t, p, "renewed", all(vips...), vips...)
	check(t, f.Shut())
	wantReplies(t, p, "shut", nil, vips...)
	if n := generation(t) - before; n != 0 {
		t.Errorf("renewing and shutting took %d transactions", n)
	}
}

// A transaction that waits for another program holds writeMu for that long.
func TestRenewalDoesNotWaitForAddressChanges(t *testing.T) {
	f := newLab(t).openHolding(t, Options{})
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	check(t, f.Extend(after(waitTimeout)))
	if got := f.Passing(); len(got) != len(vips) {
		t.Errorf("Held = %v, want %v", got, vips)
	}
	check(t, f.Shut())
}

func TestRenewalFallsBackToTransactions(t *testing.T) {
	for name, sabotage := range map[string]func(*testing.T, *lab){
		"lo is down": func(t *testing.T, l *lab) { l.ip(t, "link set lo down") },
		"ARP on lo is dropped": func(t *testing.T, l *lab) {
			nft(t, l.host, "table arp early { chain in { type filter hook input priority -999; iif lo drop; }; }")
		},
		"marks are changed": func(t *testing.T, l *lab) {
			nft(t, l.host, `table inet early { chain in { type filter hook prerouting priority -999;
				meta mark set meta mark ^ 0x200; }; }`)
		},
		"the session is gone": func(t *testing.T, l *lab) { nft(t, l.host, "flush set inet vipd lease_session") },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			p := l.prober(t)
			var log bytes.Buffer
			f := l.openHolding(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			sabotage(t, l)
			for range 3 {
				check(t, f.Extend(after(waitTimeout)))
			}
			wantReplies(t, p, "renewed", all(vips...), vips...)
			if n := strings.Count(log.String(), "level=WARN"); n != 1 {
				t.Errorf("logged %d warnings, want 1:\n%s", n, &log)
			}

			end := after(500 * time.Millisecond)
			if err := f.Extend(end); errors.Is(err, ErrStalled) {
				check(t, f.Shut()) // this machine is too slow for that deadline
			}
			awaitTick(t, end)
			wantReplies(t, p, "after the deadline", nil, vips...)
			if err := f.Extend(after(waitTimeout)); !errors.Is(err, ErrShut) {
				t.Errorf("Extend after the deadline: %v, want ErrShut", err)
			}
		})
	}
}

// Only a packet from lo with the current session's mark may change a timer. Sending one takes CAP_NET_RAW.
func TestForgedRenewalsAreIgnored(t *testing.T) {
	l := newLab(t)
	f := l.openHolding(t, Options{})
	r := &f.lease.renewer
	stale := r.session
	check(t, r.newSession())
	validMark := sessionMark(r.session, 0)

	// The host's firewall is as unhelpful as it can be: it gives every remote or UDP packet the valid mark.
	nft(t, l.host, fmt.Sprintf(`
		table inet marks { chain in { type filter hook prerouting priority -999;
			iif != lo meta mark set %[1]d; meta l4proto udp meta mark set %[1]d; }; }
		table arp marks { chain in { type filter hook input priority -999; iif != lo meta mark set %[1]d; }; }`, validMark))

	send := func(index int, mark uint32) error {
		socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, 0)
		if err != nil {
			return err
		}
		defer unix.Close(socket)
		err = unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_MARK, int(mark))
		for _, set := range r.sets {
			to := &unix.SockaddrLinklayer{Ifindex: index, Protocol: networkOrder(set.etherType), Halen: 6}
			copy(to.Addr[:], ethernet.Broadcast)
			err = errors.Join(err, unix.Sendto(socket, timerUpdate{set: set, timeout: maxTimeout}.payload(), 0, to))
		}
		return err
	}
	in(t, l.peer, func() error { return send(l.peerIf.Index, validMark) }) // from another host
	check(t, sendUDP(ownV4, ownV4))                                        // from an unprivileged process
	check(t, send(loopbackIndex, sessionMark(stale, 0)))                   // delayed from an earlier session
	check(t, send(loopbackIndex, 0))

	wantExecuted := func(want uint64) {
		t.Helper()
		for _, set := range r.sets {
			poll.Until(t, "the renewal counter advances", func() bool {
				n, err := r.renewals(set)
				check(t, err)
				if n > want {
					t.Fatalf("%d renewal packets were executed, want %d", n, want)
				}
				return n == want
			})
		}
	}
	wantReplies(t, l.prober(t), "the forged packets have arrived", all(vips...), vips...)
	wantExecuted(0)
	check(t, send(loopbackIndex, validMark))
	wantExecuted(1)
}

func TestTimeoutSteps(t *testing.T) {
	for left := 100 * time.Millisecond; left <= maxTimeout; left += time.Millisecond {
		if got := Timeout(left); got > clock.TimeoutWithin(left) || got < left*80/100 {
			t.Fatalf("Timeout(%v) = %v", left, got)
		}
	}
}

// The holder renews a lease of 260 ms while the administrator loads, lists and reloads a block list of 200,000
// networks. Each load holds the nftables lock for longer than the lease.
//
// The two run on different CPUs. On one CPU, a kernel without preemption would stall the holder, as the README says.
func TestLongLeaseSurvivesALargeFirewall(t *testing.T) {
	const lease, interval, networks = 260 * time.Millisecond, 100 * time.Millisecond, 200_000
	need.Tools(t, "nft")
	var firewall strings.Builder
	firewall.WriteString("add table inet site\nadd set inet site blocked { type ipv4_addr; flags interval; }\n")
	firewall.WriteString("flush set inet site blocked\nadd element inet site blocked {")
	for i := range networks {
		fmt.Fprintf(&firewall, " %d.%d.%d.0/25,", 20+i>>16, i>>8&255, i&255)
	}
	firewall.WriteString("}\n")

	holderCPU, otherCPUs := splitCPUs(t)
	l := newLab(t)
	p := l.prober(t)
	f := l.openHolding(t, Options{})
	administrator := make(chan error, 1)
	go func() {
		err := nstest.Join(l.host)
		err = errors.Join(err, unix.SchedSetaffinity(0, &otherCPUs)) // nft inherits it.
		for _, input := range []string{firewall.String(), "list ruleset", firewall.String()} {
			cmd := exec.CommandContext(t.Context(), "nft", "-f", "-")
			cmd.Stdin = strings.NewReader(input)
			start := time.Now()
			err = errors.Join(err, cmd.Run())
			t.Logf("nft %.20q took %v", input, time.Since(start))
		}
		administrator <- err
	}()

	realtime(t)
	runtime.LockOSThread() // Never unlocked, so that the pinned thread ends with the test.
	check(t, unix.SchedSetaffinity(0, &holderCPU))
	var slowest time.Duration
	for !t.Failed() {
		start := time.Now()
		if err := f.Extend(after(lease)); err != nil {
			t.Errorf("renewal failed after %v: %v", time.Since(start), err)
		}
		slowest = max(slowest, time.Since(start))
		// A timer of the runtime would fire on another thread, which may be on a stalled CPU.
		pause := unix.NsecToTimespec(int64(interval))
		_ = unix.Nanosleep(&pause, nil) // A signal only brings the next renewal forward.
		select {
		default:
		case err := <-administrator:
			check(t, err)
			check(t, f.Extend(after(waitTimeout)))
			wantReplies(t, p, "after the reload", all(vips...), vips...)
			t.Logf("the slowest renewal took %v", slowest)
			return
		}
	}
	<-administrator
}

// splitCPUs returns one of the CPUs that this process may use, and all the others.
func splitCPUs(t *testing.T) (first, others unix.CPUSet) {
	check(t, unix.SchedGetaffinity(0, &others))
	if others.Count() < 2 {
		need.OK(t, errors.New("needs two CPUs"))
	}
	cpu := 0
	for !others.IsSet(cpu) {
		cpu++
	}
	first.Set(cpu)
	others.Clear(cpu)
	return first, others
}
