package check

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// httpRunner requests a URL and checks the status code. Each run opens a new connection, because a reused one would not
// show whether the service still accepts connections.
func httpRunner(connect ConnectFunc, h state.HTTPCheck) runFunc {
	virtualHost := url.URL{Host: h.Host}
	config := &tls.Config{InsecureSkipVerify: h.Insecure, ServerName: virtualHost.Hostname()}
	if h.Certificate != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			// Load the certificate in each run, so that a renewed one takes effect.
			certificate, err := tls.LoadX509KeyPair(h.Certificate, h.Certificate)
			return &certificate, err
		}
	}
	client := &http.Client{Transport: &http.Transport{
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return connect(ctx, address) },
		DisableKeepAlives: true,
		TLSClientConfig:   config,
	}}
	if !h.Follow {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return func(ctx context.Context) outcome {
		// net/http lets a dial and its TLS handshake outlive the request. CloseIdleConnections ends them, or a hung
		// service would cost one socket per run.
		defer client.CloseIdleConnections()

		request, err := http.NewRequestWithContext(ctx, http.MethodGet, h.URL, nil)
		if err != nil {
			return failed(err)
		}
		request.Host = cmp.Or(h.Host, request.Host)
		request.Header.Set("User-Agent", "vipd")
		response, err := client.Do(request)
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err // omits the URL, whose query may be confidential
		}
		if err != nil {
			return outcome{Text: script.OneLine(err.Error()), NoResponse: true}
		}
		defer response.Body.Close()
		if want, isWanted := wantedStatus(h, response.StatusCode); !isWanted {
			return outcome{Text: fmt.Sprintf("got status %s, want %s", script.OneLine(response.Status), want)}
		}
		// A truncated body is a failure, too.
		if _, err := io.CopyN(io.Discard, response.Body, maxBody); err != nil && !errors.Is(err, io.EOF) {
			return failed(fmt.Errorf("read the response: %w", err))
		}
		return outcome{OK: true, Text: script.OneLine(response.Status)}
	}
}

// wantedStatus describes the statuses that a check accepts, and reports whether got is one of them.
func wantedStatus(h state.HTTPCheck, got int) (want string, isWanted bool) {
	if h.Status != 0 {
		return strconv.Itoa(h.Status), got == h.Status
	}
	return "200 to 399", got >= http.StatusOK && got < http.StatusBadRequest
}

const maxBody = 1 << 20 // how many bytes of a response are read
