package machine

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
)

// dialed returns a listener, and a connection to it that is not accepted yet.
func dialed(t *testing.T) (net.Listener, net.Conn) {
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
	return listener, client
}

// A connection carries more than its buffers hold, has deadlines, and ends like one of package net.
func TestQuietConn(t *testing.T) {
	listener, client := dialed(t)
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = server.SetReadDeadline(time.Now())
	if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	_ = server.SetReadDeadline(time.Time{})
	sent, written := bytes.Repeat([]byte("0123456789"), 2<<20), make(chan error)
	go func() {
		_, err := client.Write(sent)
		written <- errors.Join(err, client.Close())
	}()
	got, err := io.ReadAll(server)
	if err = errors.Join(err, <-written, server.Close()); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes: %v", len(got), len(sent), err)
	}
	if _, err := server.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestConnectionFailsIfNothingIsTaken(t *testing.T) {
	t.Parallel()
	_, client := dialed(t)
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
