package trust

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"vipd/cluster/state"
)

// Nodes call each other by JSON over HTTP over TLS. Errors can be compared with errors.Is at the other end.

// Application protocols (ALPN) on the cluster port.
const (
	RaftProtocol = "vipd-raft/1"
	CallProtocol = "vipd-call/1"
)

// maxBody bounds the body of a node-to-node call and of its answer, in bytes.
const maxBody = 32 << 20

// Refusals are the errors that errors.Is recognises at the calling node, by their codes.
var Refusals = map[string]error{
	"no_cluster":     state.ErrNoCluster,
	"exists":         state.ErrExists,
	"unknown_node":   state.ErrUnknownNode,
	"wrong_instance": state.ErrWrongDataDir,
	"running":        state.ErrRunning,
	"not_running":    state.ErrNotRunning,
	"invalid":        state.ErrInvalid,
	"spec_changed":   state.ErrSpecChanged,
	"not_leader":     state.ErrNotLeader,
	"behind":         ErrBehind,
}

// ErrBehind is returned for commands that some member cannot read yet.
var ErrBehind = errors.New("members have to be upgraded first")

// CallError is the error of a call, as sent.
type CallError struct {
	Code string `json:"code,omitempty"`
	Text string `json:"text"`
}

// NewCallError returns err in the form that is sent; nil for nil.
func NewCallError(err error) *CallError {
	if err == nil {
		return nil
	}
	e := &CallError{Text: err.Error()}
	for code, sentinel := range Refusals {
		if errors.Is(err, sentinel) {
			e.Code = code
		}
	}
	return e
}

func (e *CallError) Error() string { return e.Text }

// Unwrap returns the error that the code stands for; nil if it has none.
func (e *CallError) Unwrap() error { return Refusals[e.Code] }

// answer is the answer to a call, as sent.
type answer struct {
	Error  *CallError      `json:"error,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
}

// CallClient calls other nodes.
type CallClient struct{ client *http.Client }

// NewCallClient returns a client for one node, or for any if the name is empty.
func NewCallClient(credentials *Credentials, node string) *CallClient {
	transport := &http.Transport{
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := credentials.Dial(ctx, address, node, CallProtocol)
			if err != nil {
				return nil, err // not a *Conn that is nil
			}
			return conn, nil
		},
		MaxIdleConnsPerHost: 2,
		IdleConnTimeout:     time.Minute,
	}
	return &CallClient{client: &http.Client{Transport: transport}}
}

// Close closes idle connections.
func (c *CallClient) Close() { c.client.CloseIdleConnections() }

// Call calls a method of the node at an address. An *Error was returned by that node. After any other error it is
// unknown whether the call took effect.
func (c *CallClient) Call(ctx context.Context, address, method string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode call %s: %w", method, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+"/"+method, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("call %s of %s: %w", method, address, err)
	}
	response, err := c.client.Do(request)
	if err != nil {
		return fmt.Errorf("call %s of %s: %w", method, address, err)
	}
	defer response.Body.Close()
	var a answer
	if err := json.NewDecoder(io.LimitReader(response.Body, maxBody)).Decode(&a); err != nil {
		return fmt.Errorf("read answer of %s to %s: %w", address, method, err)
	}
	if a.Error != nil {
		return a.Error
	}
	if out == nil || len(a.Result) == 0 {
		return nil
	}
	return json.Unmarshal(a.Result, out)
}

// HandleCall returns a handler for a function that takes and returns JSON.
func HandleCall[In, Out any](do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		var a answer
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&in); err != nil {
			a.Error = NewCallError(fmt.Errorf("read request: %w", err))
		} else if out, err := do(r.Context(), in); err != nil {
			a.Error = NewCallError(err)
		} else if a.Result, err = json.Marshal(out); err != nil {
			a.Error = NewCallError(fmt.Errorf("encode answer: %w", err))
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(a) // an error means that the peer has gone
	}
}

// ServeCalls answers the calls that a listener accepts, until ctx ends.
func ServeCalls(ctx context.Context, l net.Listener, answers http.Handler, log *slog.Logger) error {
	server := &http.Server{Handler: answers, ReadHeaderTimeout: 5 * time.Second, ConnContext: WithPeer, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) && ctx.Err() == nil {
		return fmt.Errorf("answer other nodes: %w", err)
	}
	return nil
}

type peerKey struct{}

// WithPeer adds the calling node to the context of a connection.
func WithPeer(ctx context.Context, conn net.Conn) context.Context {
	if c, ok := conn.(*Conn); ok {
		return context.WithValue(ctx, peerKey{}, c.peer)
	}
	return ctx
}

// CallingWitness returns the name of the witness whose call led to ctx; "": it was a host's, or there was none.
func CallingWitness(ctx context.Context) string {
	if peer, _ := ctx.Value(peerKey{}).(peerID); peer.witness {
		return peer.node
	}
	return ""
}

// errNotMember is for a node that has the secret but is no member. It may not know that it was removed.
var errNotMember = fmt.Errorf("%w: this node is not a member of the cluster", state.ErrUnknownNode)

// MembersOnly refuses calls of nodes that are no members.
func MembersOnly(isMember func(node string) bool, answer http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if peer, _ := r.Context().Value(peerKey{}).(peerID); !isMember(peer.node) {
			refuse(errNotMember)(w, r)
			return
		}
		answer(w, r)
	}
}

// HostsOnly refuses calls of nodes that are no members, and of witnesses.
func HostsOnly(isMember func(node string) bool, answer http.HandlerFunc) http.HandlerFunc {
	return MembersOnly(isMember, func(w http.ResponseWriter, r *http.Request) {
		if CallingWitness(r.Context()) != "" {
			refuse(ErrWitness)(w, r)
			return
		}
		answer(w, r)
	})
}

func refuse(err error) http.HandlerFunc {
	return HandleCall(func(context.Context, json.RawMessage) (struct{}, error) { return struct{}{}, err })
}

// RaftStream makes and accepts Raft's connections.
type RaftStream struct {
	net.Listener
	Credentials *Credentials
}

// Dial implements consensus.Stream.
func (s RaftStream) Dial(ctx context.Context, node, address string) (net.Conn, error) {
	conn, err := s.Credentials.Dial(ctx, address, node, RaftProtocol)
	if err != nil {
		return nil, err
	}
	return conn, nil
}
