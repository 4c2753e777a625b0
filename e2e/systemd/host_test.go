package systemd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/vm"
)

// The hosts' root file systems. `.ci/setup test` creates the first, and `.ci/setup long` the others.
const (
	debian          = "../../.cache/debian"
	debianWithDNF   = "../../.cache/debian-dnf" // also has needrestart and ufw, and can install firewalld
	debianForGuides = "../../.cache/debian-guides"
	// debianNetworks has udev, NetworkManager, netplan and ifupdown.
	debianNetworks = "../../.cache/debian-networks"
)

// host is a Debian system with systemd as PID 1. Its disk is an overlay on the shared root file system, and survives a
// power failure.
type host struct {
	*lab.Host
	*scenario
	own       string       // the host's own address
	machine   *lab.Process // nil before the first boot
	inventory string       // the inventory before vipd was installed
	unplugged bool         // whether the host boots without carrier
}

// bootScript boots a host. It runs as PID 1 of a PID namespace, in the host's network namespace and directory. The
// arguments are the shared root file system, the host's name, and a name for its cgroup.
const bootScript = `
mount -t cgroup2 cgroup /sys/fs/cgroup
until mkdir -p "/sys/fs/cgroup/$3" && echo 0 >"/sys/fs/cgroup/$3/cgroup.procs"; do :; done # see removeGroups
mount -t proc proc /proc
mount -t tmpfs run /run # nspawn leaves files there
rm -rf work
mkdir -p disk work root
mount -t overlay -o "lowerdir=$1,upperdir=disk,workdir=work,volatile" overlay root
export SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
[ -z "${` + vm.Env + `-}" ] || SYSTEMD_NSPAWN_API_VFS_WRITABLE=yes # udev needs that, and can do no harm in a virtual machine
exec systemd-nspawn --quiet --boot --directory=root --machine="$2" --register=no --keep-unit --console=pipe \
	--resolv-conf=off --timezone=off --link-journal=no --capability=CAP_NET_ADMIN,CAP_NET_RAW,CAP_SYS_NICE,CAP_IPC_LOCK`

// removeGroups removes the cgroups of hosts that are off, including those left by earlier tests.
const removeGroups = `
mount -t cgroup2 cgroup /mnt
for group in /mnt/vipd-*; do
	! grep -qs 'populated 0' "$group/cgroup.events" || find "$group" -depth -type d -exec rmdir {} + || true
done`

// rebooted is the exit status of systemd-nspawn when the machine requests a reboot.
const rebooted = 133

// writeFiles writes the host-specific files to the host's disk, as an installer would.
func (h *host) writeFiles() {
	h.Helper()
	for name, text := range map[string]string{
		"etc/hostname":   h.Name + "\n",
		"etc/hosts":      "127.0.0.1 localhost\n127.0.1.1 " + h.Name + "\n",
		"etc/machine-id": "",
		"etc/systemd/network/eth0.network": "[Match]\nName=eth0\n[Network]\nAddress=" + h.own +
			"/24\nGateway=" + gateway + "\n",
		"etc/systemd/network/eth1.network": "[Match]\nName=eth1\n[Link]\nRequiredForOnline=no\n",
		"etc/nftables.conf":                firewall,
	} {
		path := filepath.Join(h.Dir, "disk", name)
		h.Must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
	}
	if h.deb != "" {
		h.Must(exec.Command("cp", h.deb, filepath.Join(h.Dir, "disk")).Run())
	}
}

// boot powers the host on and waits until all its services have started.
func (h *host) boot() {
	h.Helper()
	h.powerOn()
	h.run(`until state=$(systemctl is-system-running --wait 2>&1); [[ $state = running || $state = degraded ]]; do sleep .1; done
		[ $state = running ] || { journalctl -p warning; systemctl --failed; exit 1; }`)
}

func (h *host) powerOn() {
	h.Helper()
	h.Must(h.ResetNetwork())
	if h.unplugged {
		h.Must(h.CutCarrier())
	}
	base, err := filepath.Abs(h.base)
	h.Must(err)
	h.machine, err = h.Start(lab.Spec{
		Name: "console", Path: "sh", Args: []string{"-euc", bootScript, "-", base, h.Name, h.Namespace.Name}, Init: true,
	})
	h.Must(err)
}

// powerOff cuts the host's power. The cables are cut first, so that the kernel cannot close connections.
func (h *host) powerOff() {
	h.Helper()
	h.Must(h.Cut())
	if h.Second != nil {
		h.Must(h.Second.Cut())
	}
	h.Must(h.machine.Kill())
}

// reboot shuts the host down cleanly and boots it again.
func (h *host) reboot() {
	h.Helper()
	h.run("systemctl reboot")
	var exit *exec.ExitError
	if err := h.machine.Wait(h.Wait()); !errors.As(err, &exit) || exit.ExitCode() != rebooted {
		h.Fatalf("%s powered off instead of rebooting: %v", h, err)
	}
	h.boot()
}

// journal returns the tail of vipd's log, which is long enough for the goroutine dump after a crash. It also works on a
// host that is off.
func (h *host) journal() string {
	dir := filepath.Join(h.Dir, "disk/var/log/journal")
	out, err := exec.Command("journalctl", "-D", dir, "-u", "vipd", "-n", "3000", "-o", "short-precise").CombinedOutput()
	if err != nil {
		return err.Error()
	}
	return string(out)
}

// run runs a command line in root's login shell and returns its output.
func (h *host) run(text string) string {
	h.Helper()
	return h.input(text, "")
}

// runWithin runs a command line that has to finish quickly.
func (h *host) runWithin(limit time.Duration, text string) {
	h.Helper()
	if _, err := h.try(h.Within(limit), text, ""); err != nil {
		h.Fatalf("%s: %s: not done within %v: %v", h, text, limit, err)
	}
}

func (h *host) input(text, input string) string {
	h.Helper()
	out, err := h.try(h.Wait(), text, input)
	if err != nil {
		h.Fatalf("%s: %s: %v", h, text, err)
	}
	return out
}

func (h *host) try(ctx context.Context, text, input string) (string, error) {
	var init string
	err := harness.Await(ctx, h.Name+" is on", func(context.Context) (err error) {
		init, err = h.init()
		return err
	})
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, "nsenter", "--target", init, "--all", "--root", "--wd",
		"env", "-i", "HOME=/root", "TERM=dumb", "bash", "-lc", text)
	cmd.WaitDelay = time.Second // After a timeout, the shell's children still hold the pipes open.
	var stdout, stderr bytes.Buffer
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%w: %s%s", err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// init returns the process ID of the host's PID 1 in the test's PID namespace.
func (h *host) init() (string, error) {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", h.machine.Pid))
	if err != nil {
		return "", err
	}
	for child := range strings.FieldsSeq(string(children)) {
		status, err := os.ReadFile("/proc/" + child + "/status")
		if err == nil && bytes.Contains(status, []byte("\t1\nNSpgid")) {
			return child, nil
		}
	}
	return "", unix.ESRCH
}
