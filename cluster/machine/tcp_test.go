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

// A connection carries more than its buffers hold, has deadlines, and ends like one of package net.
func TestQuietConn(t *testing.T) {
	network := HostNetwork(nil)
	listener, err := network.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := network.Dial(t.Context(), netip.Addr{}, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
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
	network := HostNetwork(nil)
	listener, err := network.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := network.Dial(t.Context(), netip.Addr{}, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_ = client.SetWriteDeadline(time.Now().Add(15 * SendLimit))
	for data := make([]byte, 1<<20); err == nil; {
		_, err = client.Write(data)
	}
	if !errors.Is(err, syscall.ETIMEDOUT) {
		t.Error(err)
	}
}
