package trust

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"vipd/storage"
)

func exampleToken() Token {
	return Token{
		Cluster: "0f1e2d3c4b5a69788796a5b4c3d2e1f0", Secret: NewSecret(),
		Peers: []storage.Peer{
			{Gossip: "10.0.0.1:7956", Address: "10.0.0.1:7957"}, {Gossip: "[fd00::2]:7956", Address: "[fd00::2]:7957"},
		},
	}
}

func sameToken(a, b Token) bool {
	return a.Secret == b.Secret &&
		cmp.Equal(a, b, cmpopts.EquateEmpty(), cmp.Comparer(func(a, b Secret) bool { return a == b }))
}

func TestTokenRoundTrip(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		want := Token{
			Cluster: rapid.StringMatching(`[0-9a-f]{16}(-g[2-9]-[0-9a-f]{4})?`).Draw(rt, "cluster"),
			Secret: Secret{
				key: [secretSize]byte(rapid.SliceOfN(rapid.Byte(), secretSize, secretSize).Draw(rt, "secret")),
			},
		}
		for range rapid.IntRange(0, 5).Draw(rt, "peers") {
			want.Peers = append(want.Peers, storage.Peer{
				Gossip: rapid.String().Draw(rt, "gossip"), Address: rapid.String().Draw(rt, "address"),
			})
		}
		got, err := ParseToken(want.String())
		if err != nil || !sameToken(want, got) {
			rt.Fatalf("%v: got %v, %v", want, got, err)
		}
	})
}

func TestTokenWithInvalidClusterID(t *testing.T) {
	for _, id := range []string{"", "../../elsewhere", "ab12-g9-x", "ab12\x1b[2J", strings.Repeat("a", 300)} {
		token := exampleToken()
		token.Cluster = id
		if _, err := ParseToken(token.String()); !errors.Is(err, ErrDamagedToken) {
			t.Errorf("cluster ID %q: got %v, want %v", id, err, ErrDamagedToken)
		}
	}
}

func TestTokenIsOneSafeWord(t *testing.T) {
	s := exampleToken().String()
	if !strings.HasPrefix(s, "vipd1-") {
		t.Errorf("token %q", s)
	}
	for _, c := range s {
		if !strings.ContainsRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_", c) {
			t.Errorf("token contains %q", c)
		}
	}
	t.Logf("a token with two peers has %d characters", len(s))
}

func TestTokenWithLineBreaks(t *testing.T) {
	want := exampleToken()
	s := want.String()
	got, err := ParseToken("  " + s[:3] + "\n" + s[3:80] + "\r\n    " + s[80:] + " \n")
	check(t, err)
	if !sameToken(want, got) {
		t.Fatal("white space changed the token")
	}
}

func TestTruncatedToken(t *testing.T) {
	s := exampleToken().String()
	for n := len(tokenPrefix); n < len(s); n++ {
		if _, err := ParseToken(s[:n]); !errors.Is(err, ErrDamagedToken) {
			t.Fatalf("%d of %d characters: %v", n, len(s), err)
		}
	}
}

func TestMistypedToken(t *testing.T) {
	s := exampleToken().String()
	for i := len(tokenPrefix); i < len(s); i++ {
		for _, c := range []string{"A", "z", "_", "!", "ß"} {
			if s[i:i+1] == c {
				continue
			}
			if token, err := ParseToken(s[:i] + c + s[i+1:]); err == nil {
				t.Fatalf("character %d replaced by %s: accepted as %v", i, c, token)
			}
		}
	}
	for _, more := range []string{"A", "AA", "AAA", "AAAA", s} {
		if _, err := ParseToken(s + more); !errors.Is(err, ErrDamagedToken) {
			t.Errorf("with %q added: %v", more, err)
		}
	}
}

func TestInvalidTokenText(t *testing.T) {
	for text, want := range map[string]error{
		"":                   ErrNotToken,
		"hello":              ErrNotToken,
		"K10abc::server:def": ErrNotToken,
		"Vipd1-AAAAAAAA":     ErrNotToken,
		"vipd2-AAAA":         ErrNotToken,
		"vipd1-":             ErrDamagedToken,
		"vipd1-AAAAAAAA":     ErrDamagedToken,
		"vipd1-$$$$":         ErrDamagedToken,
	} {
		if _, err := ParseToken(text); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(exampleToken().String())
	f.Add(Token{}.String())
	f.Add("vipd1-AAAA")
	f.Fuzz(func(t *testing.T, s string) {
		token, err := ParseToken(s)
		if err != nil {
			if !sameToken(token, Token{}) {
				t.Fatalf("error %v with token %v", err, token)
			}
			return
		}
		again, err := ParseToken(token.String())
		if err != nil || !sameToken(token, again) {
			t.Fatalf("%v became %v, %v", token, again, err)
		}
	})
}

// startTicketServer runs a Mux that sends "taken" to clients with a ticket, and returns its address.
func startTicketServer(t *testing.T, c *Credentials) string {
	t.Helper()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	m := NewMux(inner, c, slog.New(slog.DiscardHandler), raftProto, rpcProto)
	m.ServeTickets(func(_ context.Context, conn net.Conn) { fmt.Fprint(conn, "taken") })
	runMux(t, m)
	return inner.Addr().String()
}

func TestTicketIsSentOnlyToHosts(t *testing.T) {
	secret, next := NewSecret(), NewSecret()
	ticket := NewTicket(secret, time.Now())
	after := credentials(t, "c1", "a", next)
	check(t, after.SetFormer(formerly(t, secret, next)))
	for what, tc := range map[string]struct {
		member *Credentials
		want   error
	}{
		"a member":           {credentials(t, "c1", "a", secret), nil},
		"a witness":          {witnessCredentials(t, "c1", "w", secret, 1), ErrPeerIsWitness},
		"a stranger":         {credentials(t, "c1", "a", next), ErrWrongSecret},
		"of another cluster": {credentials(t, "c2", "a", secret), ErrWrongCluster},
		"after the rotation": {after, ErrRotated},
	} {
		conn, err := ticket.Dial(deadline(t), dial, startTicketServer(t, tc.member), "c1")
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: %v, want %v", what, err, tc.want)
		}
		if err != nil {
			continue
		}
		check(t, conn.SetDeadline(time.Now().Add(testTimeout)))
		if got, err := io.ReadAll(conn); err != nil || string(got) != "taken" {
			t.Errorf("%s: got %q, %v", what, got, err)
		}
		conn.Close()
	}
	if conn, err := ticket.Dial(deadline(t), dial, startEcho(t, credentials(t, "c1", "a", secret)), "c1"); err == nil {
		conn.Close()
		t.Error("a node that does not serve tickets accepted the connection")
	}
}

// Without a certificate, only the ticket's protocol is available, even if the client requests others as well.
func TestTicketOpensNothingElse(t *testing.T) {
	addr := startTicketServer(t, credentials(t, "c1", "a", NewSecret()))
	for _, protos := range [][]string{{rpcProto}, {rpcProto, TicketProtocol}, {TicketProtocol, rpcProto}, nil} {
		got, err := readTLS(t, addr, &tls.Config{
			InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, NextProtos: protos,
		})
		if err == nil || got != "" {
			t.Errorf("%q: %q, %v", protos, got, err)
		}
	}
}

func TestTicketInAToken(t *testing.T) {
	want := exampleToken()
	want.Secret = Secret{}
	want.Ticket = NewTicket(NewSecret(), time.Now())
	got, err := ParseToken(want.String())
	if err != nil || !sameToken(want, got) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, cut := range []int{10, 40, len(want.String()) - 1} {
		if _, err := ParseToken(want.String()[:cut]); !errors.Is(err, ErrDamagedToken) {
			t.Errorf("cut at %d: %v", cut, err)
		}
	}
}
