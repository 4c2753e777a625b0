package paused

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/vm"
)

// Environment variables that configure the virtual machine.
const (
	addressEnv = "MEMBER_ADDRESS"
	tokenEnv   = "MEMBER_TOKEN"
)

// start boots a virtual machine in place of a host. The machine joins the cluster.
func start(t *testing.T, c *harness.Cluster, host *lab.Host) *vm.Machine {
	t.Helper()
	bin, err := harness.Binaries(t.Context())
	need.OK(t, err)
	cable, err := host.Tap()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cable.Close() })
	token, err := api.Call(t.Context(), c.Nodes[0].Client, api.TokenRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return vm.Start(t, vm.Options{
		Package:  "vipd/e2e/paused",
		Pattern:  "^TestMember$",
		Programs: []string{"ip", filepath.Join(bin, "vipd")},
		Modules:  []string{"virtio_pci", "virtio_net", "nf_tables", "nft_*"},
		Env:      []string{"VIPD_BIN=" + bin, addressEnv + "=" + host.IPv4.String(), tokenEnv + "=" + token.Token},
		Cable:    cable,
		MAC:      host.MAC,
	})
}

// TestMember runs inside the virtual machine, until the machine is killed.
func TestMember(t *testing.T) {
	if !vm.Inside() {
		t.Skip("runs in the virtual machine")
	}
	address := os.Getenv(addressEnv)
	for _, args := range []string{"link set lo up", "link set eth0 up", "address add " + address + " dev eth0"} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	ip, _, _ := strings.Cut(address, "/")
	dir := t.TempDir()
	config := filepath.Join(dir, "vipd.yaml")
	socket := filepath.Join(dir, "vipd.sock")
	text := fmt.Sprintf("node: machine\nlisten: %s\ndata_dir: %s\nsocket: %s\n", ip, filepath.Join(dir, "data"), socket)
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	daemon := exec.Command(filepath.Join(os.Getenv("VIPD_BIN"), "vipd"), "--config", config)
	daemon.Stdout = os.Stdout
	daemon.Stderr = os.Stderr
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	client := api.NewClient(socket, func(string) {})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	err := harness.Await(ctx, "vipd responds", func(ctx context.Context) error {
		_, err := api.Call(ctx, client, api.StatusRequest{})
		return err
	})
	if err == nil {
		_, err = api.Call(ctx, client, api.JoinRequest{Token: os.Getenv(tokenEnv)})
	}
	if err != nil {
		t.Error(err)
	}
	t.Errorf("vipd exited: %v", daemon.Wait())
}
