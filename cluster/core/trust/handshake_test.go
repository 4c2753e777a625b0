package trust

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
)

// Verifying a certificate takes CPU time away from lease renewals, so a peer must not choose how many are verified.
func TestOversizedHandshakeIsRejected(t *testing.T) {
	secret := NewSecret()
	server := credentials(t, "c1", "a", secret)
	client := credentials(t, "c1", "b", secret)
	cert := client.current.Load().cert
	cert.Certificate = slices.Repeat(cert.Certificate[:1], 500)

	serverEnd, clientEnd := net.Pipe()
	defer clientEnd.Close()
	go func() {
		conn := tls.Client(clientEnd, client.ClientConfig("", rpcProto))
		io.Copy(io.Discard, conn)
	}()
	_, err := handshake(deadline(t), serverEnd, server.ServerConfig(rpcProto), tls.Server)
	if !errors.Is(err, errHandshakeTooLarge) {
		t.Fatalf("handshake with 500 certificates: got %v, want %v", err, errHandshakeTooLarge)
	}
}
