package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"vipd/cluster/core/state"
)

// post sends a request like a program other than vipctl, and returns status and body.
func post(t testing.TB, socket, verb string, body io.Reader) (int, string) {
	t.Helper()
	response, err := NewClient(socket, nil).http.Post("http://vipd/v1/"+verb, "application/json", body)
	check(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(t, err)
	return response.StatusCode, string(text)
}

func TestMalformedRequests(t *testing.T) {
	handled := false
	h := handlersWith(func(context.Context, MoveRequest, Progress) (GroupStatus, error) {
		handled = true
		return GroupStatus{}, nil
	})
	Handle(h, func(context.Context, ApplyRequest, Progress) (ApplyResult, error) {
		handled = true
		return ApplyResult{}, nil
	})
	socket, _ := serve(t, h)
	large := io.MultiReader(strings.NewReader(`{"groups":[{"name":"`),
		io.LimitReader(letters{}, maxRequest), strings.NewReader(`"}]}`))
	for _, c := range []struct {
		name, verb string
		body       io.Reader
		want       string
	}{
		{"unknown field", "move", strings.NewReader(`{"group":"web","nodes":"b"}`), `unknown field \"nodes\"`},
		{"no JSON", "move", strings.NewReader(`group=web`), "invalid character"},
		{"empty", "move", strings.NewReader(``), "EOF"},
		{"too large", "apply", large, "request body too large"},
		{
			"too many elements", "apply", strings.NewReader(`{"groups":[` + strings.Repeat("{},", 340_000) + "{}]}"),
			"too large",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			status, response := post(t, socket, c.verb, c.body)
			if status != http.StatusOK || !strings.HasPrefix(response, `{"error":`) ||
				!strings.Contains(response, c.want) {
				t.Fatalf("status %d, response %q", status, response)
			}
		})
	}
	if handled {
		t.Fatal("a malformed request reached its handler")
	}
}

// letters is an endless reader.
type letters struct{}

func (letters) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = 'x'
	}
	return len(b), nil
}

func TestLargestSpecificationFits(t *testing.T) {
	var got int
	socket, _ := serve(t, handlersWith(func(_ context.Context, r ApplyRequest, _ Progress) (ApplyResult, error) {
		got = len(r.Groups)
		return ApplyResult{}, nil
	}))
	r := ApplyRequest{Groups: make([]state.Group, 10_000)}
	for i := range r.Groups {
		r.Groups[i].Name = fmt.Sprintf("group-%d", i)
	}
	_, err := Call(testContext(t), NewClient(socket, func(string) {}), r)
	check(t, err)
	diff(t, "groups", 10_000, got)
}

func TestUnknownVerb(t *testing.T) {
	socket, _ := serve(t, Handlers{})
	_, err := Call(testContext(t), NewClient(socket, func(string) {}), MoveRequest{})
	var requestErr *RequestError
	if !errors.As(err, &requestErr) || !strings.Contains(requestErr.Text, `does not support the request "move"`) {
		t.Fatalf("move: %v", err)
	}
	if status, _ := post(t, socket, "teleport", strings.NewReader("{}")); status != http.StatusNotFound {
		t.Fatalf("status %d", status)
	}
}
