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

// port is where the daemons' HTTP listeners are, each on its host's loopback interface.
const port = 7948

func TestMain(m *testing.M) { harness.Main(m) }

// scenario makes a cluster of three nodes with HTTP listeners.
func scenario(t *testing.T, config string) *harness.Scenario {
	t.Helper()
	c := harness.New(t, harness.Options{Nodes: 3, Config: fmt.Sprintf("http: {listen: '127.0.0.1:%d'}\n", port) + config})
	s := &harness.Scenario{T: t, Cluster: c, Timeout: 20 * time.Second}
	s.Must(c.AwaitHealthy(s.Wait()))
	return s
}

// virtual is an address of no host in the lab.
var virtual = netip.MustParseAddr("10.9.0.50")

// watch starts a client that asks for the virtual address all the time, and waits until it has an answer.
func watch(s *harness.Scenario) *probe.Probe {
	s.Helper()
	o := s.ProbeOptions(virtual)
	o.MaxRate = 2000
	p, err := probe.Start(o)
	s.Must(err)
	s.Must(p.Await(s.Wait(), virtual, ""))
	return p
}

// longest stops the client, and returns the longest time that it had no answer.
func longest(s *harness.Scenario, p *probe.Probe) probe.Outage {
	s.Helper()
	report, err := p.Stop()
	s.Must(err)
	seen := report.Address(virtual).Echo
	if seen.Answered < 100 {
		s.Fatalf("a client had only %d answers", seen.Answered)
	}
	return seen.Longest
}

// reach makes a host's HTTP listener reachable for the test, and returns its address.
func reach(t *testing.T, n *harness.Node) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			go forward(n, near)
		}
	}()
	return "http://" + l.Addr().String()
}

// forward connects a visitor with the listener on a host.
func forward(n *harness.Node, near net.Conn) {
	defer near.Close()
	var far net.Conn
	if err := n.Host.Do(func() (err error) {
		far, err = net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		return err
	}); err != nil {
		return
	}
	defer far.Close()
	go func() {
		_, _ = io.Copy(far, near)
		far.Close()
	}()
	_, _ = io.Copy(near, far)
}

// browser starts a browser without a window.
func browser(t *testing.T) context.Context {
	t.Helper()
	need.Tools(t, "chromium")
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath("chromium"), chromedp.NoFirstRun, chromedp.NoDefaultBrowserCheck, chromedp.Headless, chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-sync", true),
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // it does not start else
	}
	allocated, end := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(end)
	ctx, _ := chromedp.NewContext(allocated)
	t.Cleanup(func() { _ = chromedp.Cancel(ctx) }) // waits until the browser has closed
	started := make(chan error)
	go func() {
		// The kernel kills the browser with the thread that started it. Other threads end when they have been in a host's namespace.
		runtime.LockOSThread()
		started <- chromedp.Run(ctx)
		<-allocated.Done()
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	ctx, end = context.WithTimeout(ctx, 2*time.Minute)
	t.Cleanup(end)
	return ctx
}

// shots is where screenshots go; empty: there are none.
var shots = os.Getenv("VIPD_SCREENSHOTS")

// shoot takes a picture of the whole page for people to look at.
func shoot(t *testing.T, ctx context.Context, name string, width int64, dark bool) {
	t.Helper()
	if shots == "" {
		return
	}
	var png []byte
	if err := chromedp.Run(ctx, look(width, dark), chromedp.Sleep(200*time.Millisecond), chromedp.FullScreenshot(&png, 100)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(shots, name+".png"), png, 0o644); err != nil {
		t.Fatal(err)
	}
}
