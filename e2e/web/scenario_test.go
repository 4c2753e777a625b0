package web

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"vipd/e2e/harness"
	"vipd/e2e/need"
	"vipd/e2e/probe"
)

// port is the port of the daemons' HTTP listeners, which bind to loopback.
const port = 7948

func TestMain(m *testing.M) { harness.Main(m) }

// scenario creates a cluster of three nodes with HTTP listeners.
func scenario(t *testing.T, config string) *harness.Scenario {
	t.Helper()
	c := harness.New(t, harness.Options{Nodes: 3, Config: fmt.Sprintf("http: {listen: '127.0.0.1:%d'}\n", port) + config})
	s := &harness.Scenario{T: t, Cluster: c, Timeout: 20 * time.Second}
	s.Must(c.AwaitHealthy(s.Wait()))
	return s
}

// virtual is the VIP that the tests use.
var virtual = netip.MustParseAddr("10.9.0.50")

// watch starts a client that probes the VIP continuously, and waits for the first reply.
func watch(s *harness.Scenario) *probe.Probe {
	s.Helper()
	o := s.ProbeOptions(virtual)
	o.MaxRate = 2000
	p, err := probe.Start(o)
	s.Must(err)
	s.Must(p.Await(s.Wait(), virtual, ""))
	return p
}

// longest waits until the VIP is served, stops the probe, and returns its longest outage.
func longest(s *harness.Scenario, p *probe.Probe) probe.Outage {
	s.Helper()
	s.Must(p.Await(s.Wait(), virtual, ""))
	report, err := p.Stop()
	s.Must(err)
	return report.Address(virtual).Echo.Longest
}

// reach forwards a local port to a node's HTTP listener, and returns the URL.
func reach(t *testing.T, n *harness.Node) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go forward(n, client)
		}
	}()
	return "http://" + l.Addr().String()
}

// forward relays a connection to a node's HTTP listener.
func forward(n *harness.Node, client net.Conn) {
	defer client.Close()
	var server net.Conn
	if err := n.Host.Do(func() (err error) {
		server, err = net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		return err
	}); err != nil {
		return
	}
	defer server.Close()
	go func() {
		_, _ = io.Copy(server, client)
		server.Close()
	}()
	_, _ = io.Copy(client, server)
}

// browser starts a headless Chromium.
func browser(t *testing.T) context.Context {
	t.Helper()
	need.Tools(t, "chromium")
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath("chromium"), chromedp.NoFirstRun, chromedp.NoDefaultBrowserCheck,
		chromedp.Headless, chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-sync", true),
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium's sandbox does not run as root.
	}
	allocated, end := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(end)
	ctx, _ := chromedp.NewContext(allocated)
	t.Cleanup(func() { _ = chromedp.Cancel(ctx) }) // waits until the browser has closed
	started := make(chan error)
	go func() {
		// The kernel kills the browser when the thread that started it exits. Lock this one, because the lab discards
		// threads that have entered a namespace.
		runtime.LockOSThread()
		started <- chromedp.Do(ctx)
		<-allocated.Done()
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	ctx, end = context.WithTimeout(ctx, 2*time.Minute)
	t.Cleanup(end)
	return ctx
}

// screenshotDir is the directory for screenshots. If it is empty, none are taken.
var screenshotDir = os.Getenv("VIPD_SCREENSHOTS")

// shoot saves a screenshot of the whole page, for manual review.
func shoot(t *testing.T, ctx context.Context, name string, width int64, dark bool) {
	t.Helper()
	if screenshotDir == "" {
		return
	}
	if err := viewport(ctx, width, dark); err != nil {
		t.Fatal(err)
	}
	time.Sleep(200 * time.Millisecond) // The page is laid out again.
	png, err := chromedp.Run(ctx, chromedp.FullScreenshot(100))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(screenshotDir, name+".png"), png, 0o644); err != nil {
		t.Fatal(err)
	}
}
