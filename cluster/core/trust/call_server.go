package trust

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

const (
	// maxBodyBytes limits requests and responses of hosts, which can carry a whole backup.
	maxBodyBytes = 32 << 20
	// maxWitnessBodyBytes limits the requests of a witness, which only reports on itself.
	maxWitnessBodyBytes = 256 << 10
	maxHeaderBytes      = 16 << 10

	headerTimeout = 5 * time.Second
	bodyTimeout   = 2 * time.Minute // to receive a request; handling it may take longer
	idleTimeout   = 2 * time.Minute
)

// errNotMember is returned to a node that has valid credentials but is not a member. It may not know that it was
// removed.
var errNotMember = fmt.Errorf("%w: this node is not a member of the cluster", state.ErrUnknownNode)

// callResponse is the wire form of an RPC's response.
type callResponse struct {
	Error  *CallError      `json:"error,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
}

// ServeCalls serves RPCs on a listener of a Mux until ctx is done.
func ServeCalls(ctx context.Context, l net.Listener, handler http.Handler, log *slog.Logger) error {
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       bodyTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       WithPeer,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	err := server.Serve(l)
	if errors.Is(err, http.ErrServerClosed) || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("serve calls from other nodes: %w", err)
}

// HandleCall adapts a function to an RPC handler. In and Out are encoded as JSON.
func HandleCall[In, Out any](method func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		limit := maxBodyBytes
		if CallingWitness(r.Context()) != "" {
			limit = maxWitnessBodyBytes
		}
		var in In
		if err := decodeBody(r.Body, limit, &in); err != nil {
			respondError(w, fmt.Errorf("read request: %w", err))
			return
		}
		out, err := method(r.Context(), in)
		if err != nil {
			respondError(w, err)
			return
		}
		result, err := json.Marshal(out)
		if err != nil {
			respondError(w, fmt.Errorf("encode response: %w", err))
			return
		}
		respond(w, callResponse{Result: result})
	}
}

// decodeBody decodes the JSON of a request or response. It first checks the number of bytes and of elements, because
// a few bytes can decode to a large structure.
func decodeBody(body io.Reader, maxBytes int, into any) error {
	data, err := spec.ReadAll(body, maxBytes)
	if err != nil {
		return err
	}
	if err := spec.CheckJSONSize(data); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

func respondError(w http.ResponseWriter, err error) {
	respond(w, callResponse{Error: NewCallError(err)})
}

func respond(w http.ResponseWriter, response callResponse) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response) // An error means that the caller has gone.
}

// NotRevoked rejects calls from a witness whose certificate is revoked.
func NotRevoked(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if caller := callerOf(r.Context()); caller != nil && caller.revoked() {
			respondError(w, ErrRevoked)
			return
		}
		next(w, r)
	}
}

// MembersOnly rejects calls from nodes that are not members.
func MembersOnly(isMember func(node string) bool, next http.HandlerFunc) http.HandlerFunc {
	return NotRevoked(func(w http.ResponseWriter, r *http.Request) {
		if caller := callerOf(r.Context()); caller == nil || !isMember(caller.Peer()) {
			respondError(w, errNotMember)
			return
		}
		next(w, r)
	})
}

// HostsOnly rejects calls from witnesses and from nodes that are not members.
func HostsOnly(isMember func(node string) bool, next http.HandlerFunc) http.HandlerFunc {
	return MembersOnly(isMember, func(w http.ResponseWriter, r *http.Request) {
		if CallingWitness(r.Context()) != "" {
			respondError(w, ErrWitness)
			return
		}
		next(w, r)
	})
}

type callerKey struct{}

// WithPeer records the calling node in the context of a connection. It is meant for http.Server.ConnContext.
func WithPeer(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, callerKey{}, conn)
}

// callerOf returns the connection of the RPC that ctx belongs to, or nil if there is none.
func callerOf(ctx context.Context) *Conn {
	conn, _ := ctx.Value(callerKey{}).(*Conn)
	return conn
}

// CallingWitness returns the caller's name if ctx belongs to an RPC from a witness. Otherwise it returns "".
func CallingWitness(ctx context.Context) string {
	if caller := callerOf(ctx); caller != nil && caller.peer.witness {
		return caller.Peer()
	}
	return ""
}
