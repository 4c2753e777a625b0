package clouds

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
)

func TestMain(m *testing.M) { harness.Main(m) }

const clusterIP = "10.9.0.100"

// inCloud returns a cluster of three whose group web is attached by a bundled script.
func inCloud(t *testing.T, provider http.Handler, script, settings string) *harness.Scenario {
	lab.Require(t)
	need.Tools(t, "curl")
	dir, err := os.MkdirTemp("/var/lib", "vipd-e2e-clouds") // vipd refuses scripts below a world-writable directory.
	need.OK(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	need.OK(t, os.Chmod(dir, 0o755))
	for _, name := range []string{"common", "json.awk", script} {
		need.OK(t, exec.Command("install", "-m", "755", scripts+name, dir).Run())
	}
	s := &harness.Scenario{T: t, Timeout: 30 * time.Second,
		Cluster: harness.New(t, harness.Options{Nodes: 3, Config: "script_dirs: [" + dir + "]\nscript_user: root\n"})}
	host, err := s.Lab.AddHost("cloud")
	s.Must(err)
	var listener net.Listener
	s.Must(host.Do(func() (err error) { listener, err = net.Listen("tcp", host.IPv4.Addr().String()+":80"); return err }))
	server := &http.Server{Handler: provider, ReadHeaderTimeout: time.Minute}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	settings = strings.ReplaceAll(settings, "{URL}", "http://"+host.IPv4.Addr().String())
	s.Must(os.MkdirAll(filepath.Join(dir, "secret"), 0o700))
	s.Must(os.WriteFile(filepath.Join(dir, "secret", script), []byte(settings), 0o600))
	s.Must(os.WriteFile(filepath.Join(dir, "attach"),
		[]byte("#!/bin/sh\nexport VIPD_ATTACH_SETTINGS="+dir+"/secret\nexec "+dir+"/"+script+" \"$@\"\n"), 0o755))

	g := harness.Group("web", clusterIP+"/24")
	g.Attach = &state.Attach{Path: filepath.Join(dir, "attach")}
	g.Probe, g.Preempt = false, false
	_, err = s.Apply(s.Wait(), g)
	s.Must(err)
	return s
}

// A move that outlasts four attempts is requested once, and status and the commands wait for its end.
func TestSlowCloud(t *testing.T) {
	t.Parallel()
	fake := newCloud(t, ovh(clusterIP+"/32"))
	s := inCloud(t, fake, "ovh", ovhSettings+"$VIPD_NODE")
	isServing := func(g api.GroupStatus) bool { return g.State == api.GroupServing }
	s.Must(s.AwaitGroup(s.Wait(), "web", "is served", isServing))
	first, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	next := s.Except(first)[0]
	fake.locked(func() { fake.takes, fake.requests = 9*time.Second, 0 })

	moved := make(chan error, 1)
	go func() {
		_, err := api.Call(s.Wait(), first.Client, api.MoveRequest{Group: "web", Node: next.Name})
		moved <- err
	}()
	s.Await("status shows the move", func(ctx context.Context) error {
		status, err := first.Status(ctx)
		if err == nil && !status.Conditions.Has(condition.AttachInProgress, "web") {
			err = fmt.Errorf("the conditions are %v", status.Conditions)
		}
		return err
	})
	s.Must(<-moved)
	fake.locked(func() {
		if fake.at != next.Name || fake.requests != 1 {
			t.Errorf("after %d requests, the cloud routes to %s, want %s", fake.requests, fake.at, next.Name)
		}
		fake.takes = 4 * time.Second
	})

	// A cloud's agent adds the addresses that are assigned to a host.
	s.Must(next.Host.Command(s.Wait(), "ip", "address", "add", clusterIP+"/32", "dev", "eth0", "noprefixroute").Run())
	result, err := api.Call(s.Wait(), first.Client, api.DrillRequest{Group: "web"})
	s.Must(err)
	if !result.Passed || result.Groups[0].Downtime < 4*time.Second {
		t.Errorf("the drill ends with %+v", result)
	}
}
