package health

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"

	"vipd/cluster/script"
	"vipd/cluster/state"
)

func tcpRunner(at string) runner {
	return func(ctx context.Context) CheckOutcome {
		var d net.Dialer
		conn, err := d.DialContext(ctx, "tcp", at)
		if err != nil {
			return failed(err)
		}
		conn.Close()
		return CheckOutcome{OK: true}
	}
}

// httpRunner requests a URL. Each run uses a new connection: an old one would not show whether the service accepts new
// ones.
func httpRunner(h state.HTTPCheck) runner {
	config := &tls.Config{InsecureSkipVerify: h.Insecure} //nolint:gosec // the operator decides
	if h.Certificate != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own, err := tls.LoadX509KeyPair(h.Certificate, h.Certificate) // in each run, since it may have been renewed
			return &own, err
		}
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
	if !h.Follow {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return func(ctx context.Context) CheckOutcome {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, h.URL, nil)
		if err != nil {
			return failed(err)
		}
		request.Header.Set("User-Agent", "vipd")
		response, err := client.Do(request)
		if whole := (*url.Error)(nil); errors.As(err, &whole) {
			err = whole.Err // omits the URL, whose query may be confidential
		}
		if err != nil {
			return failed(err)
		}
		defer response.Body.Close()
		if response.StatusCode != h.Status {
			return CheckOutcome{Text: fmt.Sprintf("the answer is %s, not %d", script.OneLine(response.Status), h.Status)}
		}
		// Read the answer up to a limit: one that breaks off is a failure.
		if _, err := io.CopyN(io.Discard, response.Body, maxBody); err != nil && !errors.Is(err, io.EOF) {
			return failed(fmt.Errorf("read the answer: %w", err))
		}
		return CheckOutcome{OK: true, Text: script.OneLine(response.Status)}
	}
}

const maxBody = 1 << 20 // bytes that are read of an answer
