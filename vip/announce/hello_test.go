package announce

import (
	"bytes"
	"testing"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

// A host receives the hellos of other hosts, but not its own.
func TestHello(t *testing.T) {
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
	var got [][]byte
	poll.Until(t, "a hello arrives", func() bool {
		got = b.Receive()
		return len(got) > 0
	})
	if len(got) != 1 || !bytes.Equal(got[0], []byte("c1\na")) {
		t.Errorf("received %q, want the one hello", got)
	}
	if own := a.Receive(); len(own) != 0 {
		t.Errorf("the sender received its own hello: %q", own)
	}
}
