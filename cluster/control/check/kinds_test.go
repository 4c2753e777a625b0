package check

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/e2e/poll"
)

// once runs a check a single time, ignoring its timeout.
func once(t *testing.T, m *Monitor, c state.Check) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	return m.runFuncOf(c, m.opts.Connect, nil)(ctx)
}

func expect(t *testing.T, o outcome, ok bool, text string) {
	t.Helper()
	if o.OK != ok || !strings.Contains(o.Text, text) {
		t.Errorf("outcome %+v, want ok %v and %q", o, ok, text)
	}
}

func TestTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := state.Check{TCP: l.Addr().String()}
	m := hostMonitor(state.New(), fakeHost{}, fakeLinks{})
	expect(t, once(t, m, c), true, "")
	l.Close()
	expect(t, once(t, m, c), false, "connection refused")
}

func TestHTTP(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/ok", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/away", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/ok", http.StatusFound) })
	mux.HandleFunc("/broken", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "1000")
		fmt.Fprint(w, "half")
	})
	mux.HandleFunc("example.com/site", func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil && r.TLS.ServerName != "example.com" {
			w.WriteHeader(http.StatusMisdirectedRequest)
		}
	})
	plain := httptest.NewServer(mux)
	secure := httptest.NewTLSServer(mux)
	defer plain.Close()
	defer secure.Close()
	m := hostMonitor(state.New(), fakeHost{}, fakeLinks{})
	for _, tt := range []struct {
		check state.HTTPCheck
		ok    bool
		text  string
	}{
		{state.HTTPCheck{URL: plain.URL + "/ok", Status: 200}, true, "200 OK"},
		{state.HTTPCheck{URL: plain.URL + "/none", Status: 200}, false, "got status 404 Not Found, want 200"},
		{state.HTTPCheck{URL: plain.URL + "/none", Status: 404}, true, ""},
		{state.HTTPCheck{URL: plain.URL + "/away", Status: 200}, false, "got status 302"},
		{state.HTTPCheck{URL: plain.URL + "/away", Status: 200, Follow: true}, true, ""},
		{state.HTTPCheck{URL: plain.URL + "/away"}, true, "302"},
		{state.HTTPCheck{URL: plain.URL + "/site"}, false, "got status 404 Not Found, want 200 to 399"},
		{state.HTTPCheck{URL: plain.URL + "/site", Host: "example.com"}, true, ""},
		{state.HTTPCheck{URL: secure.URL + "/site", Host: "example.com:443", Insecure: true}, true, ""},
		{state.HTTPCheck{URL: plain.URL + "/broken", Status: 200}, false, "unexpected EOF"},
		{state.HTTPCheck{URL: secure.URL + "/ok", Status: 200}, false, "certificate"},
		{state.HTTPCheck{URL: secure.URL + "/ok", Status: 200, Insecure: true}, true, ""},
	} {
		t.Run(tt.check.URL, func(t *testing.T) { expect(t, once(t, m, state.Check{HTTP: &tt.check}), tt.ok, tt.text) })
	}
}

// The kernel of a hung service accepts connections, but no TLS handshake ever ends. A run that gives up must close its socket.
func TestHTTPClosesItsConnectionToAHungService(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	run := httpRunner(connect, state.HTTPCheck{URL: "https://" + listener.Addr().String(), Status: 200})
	result := make(chan outcome, 1)
	go func() { result <- run(ctx) }()

	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	giveUp()
	expect(t, <-result, false, "canceled")

	if err := conn.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("the check has not closed its connection: %v", err)
	}
}

// The client certificate is reloaded in every run, so a renewed one takes effect without a restart.
func TestHTTPWithCertificate(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()
	own := server.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "check.pem")
	check := state.Check{HTTP: &state.HTTPCheck{URL: server.URL, Status: 200, Insecure: true}}
	m := hostMonitor(state.New(), fakeHost{}, fakeLinks{})
	expect(t, once(t, m, check), false, "401 Unauthorized")
	check.HTTP.Certificate = file
	expect(t, once(t, m, check), false, "open "+file+": no such file")
	pems := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate[0]})
	pems = append(pems, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := os.WriteFile(file, pems, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, once(t, m, check), true, "200 OK")
}

func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "track")
	m := hostMonitor(state.New(), fakeHost{}, fakeLinks{})
	c := state.Check{File: path}
	expect(t, once(t, m, c), true, "the file does not exist, which counts as 0")
	for _, tt := range []struct {
		content string
		value   int
		text    string
	}{
		{"5\n", 5, "the file contains 5"},
		{" -20 \nmore", -20, ""},
		{"", 0, ""},
		{"maintenance", 0, "is not a number"},
		{"99999999999999999999999", 0, "is not a number"},
		{"5000000", maxNumber, ""},
	} {
		if err := os.WriteFile(path, []byte(tt.content), 0o600); err != nil {
			t.Fatal(err)
		}
		o := once(t, m, c)
		expect(t, o, true, tt.text)
		if o.Value != tt.value {
			t.Errorf("%q counts as %d, want %d", tt.content, o.Value, tt.value)
		}
	}
	fifo := path + ".fifo"
	if err := unix.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, once(t, m, state.Check{File: fifo}), true, "not a regular file")
}

// startSleep starts a copy of sleep(1) under the given name.
func startSleep(t *testing.T, name string) *exec.Cmd {
	t.Helper()
	path, err := exec.LookPath("sleep")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(copied, program, 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(copied, "1000")
	startVisibly(t, cmd)
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd
}

// startVisibly starts a command, and waits until /proc has its arguments. Start can return before the kernel has set them.
func startVisibly(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the process has its arguments", func() bool {
		arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", cmd.Process.Pid))
		return strings.HasPrefix(string(arguments), cmd.Args[0])
	})
}

func TestProcess(t *testing.T) {
	name := fmt.Sprintf("vp%d", os.Getpid())
	long := name + "-with-a-long-name"
	m := hostMonitor(state.New(), fakeHost{}, fakeLinks{})
	check := func(p state.ProcessCheck) runFunc { return m.runFuncOf(state.Check{Process: &p}, nil, nil) }
	byName := check(state.ProcessCheck{Name: name, Quorum: 1})
	byLong := check(state.ProcessCheck{Name: long, Quorum: 1})
	run := func(r runFunc) outcome { return r(t.Context()) }
	expect(t, run(byName), false, "no such process")
	first := startSleep(t, name)
	second := startSleep(t, long)
	expect(t, run(byName), true, "1 running")
	expect(t, run(byLong), true, "1 running")
	expect(t, run(check(state.ProcessCheck{Name: long[:15] + "-other", Quorum: 1})), false, "no such process")
	expect(t, run(check(state.ProcessCheck{Name: name, Quorum: 2})), false, "1 running, fewer than 2")
	renamed := exec.Command(first.Path, "1000")
	renamed.Args[0] = "/opt/" + name + "-renamed" // Like pidof, the check also matches argv[0].
	startVisibly(t, renamed)
	expect(t, run(check(state.ProcessCheck{Name: name + "-renamed", Quorum: 1})), true, "1 running")
	kill(t, renamed)
	expect(t, run(check(state.ProcessCheck{Name: first.Path + " 1000", FullCommand: true, Quorum: 1})), true, "")
	expect(t, run(check(state.ProcessCheck{Name: first.Path + " 1", FullCommand: true, Quorum: 1})), false,
		"no such process")

	// A zombie does not count as running, although it still has an entry in /proc.
	if err := second.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "a zombie does not count as running", func() bool { return !run(byLong).OK })
	startSleep(t, name)
	expect(t, run(check(state.ProcessCheck{Name: name, Quorum: 1, QuorumMax: 1})), false, "2 running, more than 1")
	expect(t, run(byName), true, "1 running") // the match of the previous run is enough
	kill(t, first)
	expect(t, run(byName), true, "1 running") // only a full scan finds the remaining process
}

func kill(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // reports the signal
}
