package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"vipd/cluster/spec"
)

// Client sends requests to the daemon's socket.
type Client struct {
	socket   string
	http     http.Client
	progress Progress
}

// NewClient returns a client for the daemon that listens on socket. It passes each progress message to progress.
func NewClient(socket string, progress Progress) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", socket)
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true}
	return &Client{socket: socket, progress: progress, http: http.Client{Transport: transport}}
}

// ErrUnreachable means that the daemon is not running, or closed the connection before it sent a result.
var ErrUnreachable = errors.New("cannot reach vipd")

// RequestError is an error that the daemon returned.
type RequestError struct {
	Text     string
	Problems spec.Errors // set if a specification was invalid
}

func (e *RequestError) Error() string { return e.Text }

// call sends a request and waits for the result. The error is a *RequestError or a *RemovalError, wraps
// ErrUnreachable, or comes from ctx or EventsRequest.Each.
func (c *Client) call(ctx context.Context, verb string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://vipd/v1/"+verb, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("create request %s: %w", verb, err)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return c.unreachable(ctx, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text := fmt.Sprintf("vipd at %s does not support the request %q; it may be older than vipctl", c.socket, verb)
		return &RequestError{Text: text}
	}
	decoder := json.NewDecoder(response.Body)
	for {
		l := line{Result: out}
		err := decoder.Decode(&l)
		switch {
		case errors.Is(err, io.EOF):
			return c.unreachable(ctx, errors.New("the connection was closed before the result"))
		case err != nil:
			return c.unreachable(ctx, err)
		case l.Removal != nil:
			return l.Removal
		case l.Error != "":
			return &RequestError{Text: l.Error, Problems: l.Problems}
		case l.Event != nil:
			if err := in.(EventsRequest).Each(l.Event, l.Missed); err != nil {
				return err
			}
		case l.Progress != "":
			c.progress(l.Progress)
		default:
			if m, ok := out.(*Metrics); ok {
				m.Text, err = io.ReadAll(io.MultiReader(decoder.Buffered(), response.Body))
				m.Text = bytes.TrimPrefix(m.Text, []byte("\n")) // This newline ends the JSON result.
			}
			return err
		}
	}
}

func (c *Client) unreachable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("%w at %s: %w", ErrUnreachable, c.socket, err)
}
