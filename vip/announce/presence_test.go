package announce

import (
	"bytes"
	"testing"
	"time"

	"vipd/vip/internal/nstest"
)

// A host hears what others broadcast, but not itself, and nothing else that is sent.
func TestPresence(t *testing.T) {
	nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1")
	open := func(name string) HelloSocket {
		p, err := OpenHelloSocket(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = p.Close() })
		return p
	}
	a, b := open("eth0"), open("eth1")
	if err := a.Send([]byte("c1\na")); err != nil {
		t.Fatal(err)
	}
	heard := b.Receive()
	for late := time.Now().Add(10 * time.Second); len(heard) == 0 && time.Now().Before(late); {
		heard = b.Receive()
	}
	if len(heard) != 1 || !bytes.Equal(heard[0], []byte("c1\na")) {
		t.Errorf("heard %q", heard)
	}
	if own := a.Receive(); len(own) != 0 {
		t.Errorf("a host hears itself: %q", own)
	}
}
