package trust

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
)

// CallClient makes RPCs to other nodes, as JSON over HTTP over TLS.
type CallClient struct {
	client *http.Client
}

// NewCallClient returns a client that accepts only the named node as its server. An empty name accepts any node of
// the cluster.
func NewCallClient(credentials *Credentials, node string) *CallClient {
	return newCallClient(func(ctx context.Context, address string) (*Conn, error) {
		return credentials.Dial(ctx, address, node, CallProtocol)
	})
}

// NewHostCallClient is like NewCallClient, but for requests that a witness must not see. If the server has the
// certificate of a witness, Call sends nothing and returns ErrPeerIsWitness.
func NewHostCallClient(credentials *Credentials, node string) *CallClient {
	return newCallClient(func(ctx context.Context, address string) (*Conn, error) {
		conn, err := credentials.Dial(ctx, address, node, CallProtocol)
		if err == nil && conn.peer.witness {
			conn.Close()
			return nil, ErrPeerIsWitness
		}
		return conn, err
	})
}

func newCallClient(dial func(ctx context.Context, address string) (*Conn, error)) *CallClient {
	transport := &http.Transport{
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			// net/http lets a dial outlive its request, so the caller's deadline does not apply here.
			ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
			defer cancel()
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, err // A nil *Conn would not be a nil net.Conn.
			}
			return conn, nil
		},
		MaxIdleConnsPerHost:    2,
		IdleConnTimeout:        idleTimeout / 2, // The client closes first, so that no request races with the server.
		MaxResponseHeaderBytes: maxHeaderBytes,
		DisableCompression:     true,
	}
	// A witness could otherwise redirect a host to any URL, including those of its loopback interface.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &CallClient{client: &http.Client{Transport: transport, CheckRedirect: noRedirects}}
}

// Close closes idle connections.
func (c *CallClient) Close() { c.client.CloseIdleConnections() }

// Call invokes a method on the node at address and decodes the result into out, unless out is nil.
//
// A *CallError is the error that the method returned. After any other error, the call may or may not have taken
// effect.
func (c *CallClient) Call(ctx context.Context, address, method string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode call %s: %w", method, err)
	}
	target := url.URL{Scheme: "https", Host: address, Path: method} // This keeps a forged address from naming a method.
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("call %s on %s: %w", method, address, err)
	}
	httpResponse, err := c.client.Do(request)
	if err != nil {
		return fmt.Errorf("call %s on %s: %w", method, address, err)
	}
	defer httpResponse.Body.Close()

	var response callResponse
	if err := decodeBody(httpResponse.Body, maxBodyBytes, &response); err != nil {
		return fmt.Errorf("read response of %s to %s: %w", address, method, err)
	}
	if response.Error != nil {
		return response.Error
	}
	if out == nil || len(response.Result) == 0 {
		return nil
	}
	return json.Unmarshal(response.Result, out)
}
