package mesh

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// inSegment runs fn in a network namespace with 10.1.0.1/24, in a segment without other hosts. Without root it skips
// the test, or fails it if CI=true.
func inSegment(t *testing.T, fn func()) {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the namespace
		ns, err := netns.New()
		if err == nil {
			defer ns.Close()
			err = makeSegment()
		}
		if err == nil {
			fn()
		}
		done <- err
	}()
	if err := <-done; err != nil && os.Getenv("CI") != "true" && errors.Is(err, os.ErrPermission) {
		t.Skipf("cannot run here: %v", err)
	} else if err != nil {
		t.Fatal(err)
	}
}

func makeSegment() error {
	veth := netlink.NewVeth(netlink.NewLinkAttrs())
	veth.Name = "here"
	veth.PeerName = "peer"
	if err := netlink.LinkAdd(veth); err != nil {
		return err
	}
	address, err := netlink.ParseAddr("10.1.0.1/24")
	if err != nil {
		return err
	}
	if err := netlink.AddrAdd(veth, address); err != nil {
		return err
	}
	for _, name := range []string{"lo", "here", "peer"} {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		if err := netlink.LinkSetUp(link); err != nil {
			return err
		}
	}
	return nil
}

// While the kernel resolves the addresses of dead hosts, it queues the packets to them. Sending must not wait for that,
// and packets to other hosts must not be lost.
func TestDeadHostsDoNotBlockSending(t *testing.T) {
	inSegment(t, func() {
		tr, err := transportAt(netip.MustParseAddrPort("10.1.0.1:7956"))
		if err != nil {
			t.Error(err)
			return
		}
		defer tr.Shutdown()
		living, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(10, 1, 0, 1)})
		if err != nil {
			t.Error(err)
			return
		}
		defer living.Close()
		packet := make([]byte, 1300)
		send := func() time.Duration {
			begin := time.Now()
			for i := range 1000 { // several seconds of traffic with a short lease
				for _, dead := range []string{"10.1.0.2:7956", "10.1.0.3:7956"} {
					_, _ = tr.WriteTo(packet[:100+i%4*400], dead) // lost either way
				}
			}
			return time.Since(begin)
		}
		// A blocked send would take the three seconds until ARP gives up. Use the fastest of ten rounds, because a busy
		// machine may delay any one of them.
		took := send()
		for range 9 {
			took = min(took, send())
		}
		if took > time.Second {
			t.Errorf("sending to dead hosts took %v", took)
		}
		if _, err := tr.WriteTo([]byte("alive"), living.LocalAddr().String()); err != nil {
			t.Errorf("send to the live host: %v", err)
			return
		}
		_ = living.SetReadDeadline(time.Now().Add(timeout))
		n, err := living.Read(packet)
		if err != nil || !strings.HasSuffix(string(packet[:n]), "alive") {
			t.Errorf("the live host received %q, %v", packet[:n], err)
		}
	})
}
