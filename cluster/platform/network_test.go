package platform

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"
)

// dialed returns a connection that its listener never accepts.
func dialed(t *testing.T) net.Conn {
	t.Helper()
	network := HostNetwork(nil)
	listener, err := network.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	client, err := network.Dial(t.Context(), netip.Addr{}, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestSendTimeout(t *testing.T) {
	t.Parallel()
	client := dialed(t)
	defer client.Close()
	_ = client.SetWriteDeadline(time.Now().Add(15 * SendTimeout))
	var err error
	for data := make([]byte, 1<<20); err == nil; {
		_, err = client.Write(data)
	}
	if !errors.Is(err, syscall.ETIMEDOUT) {
		t.Error(err)
	}
}
