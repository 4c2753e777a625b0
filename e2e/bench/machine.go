package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"vipd/e2e/lab"
)

// machine is a container on a lab host. It has its own processes, host name and /run, and a copy-on-write disk that
// survives reboots. It has no service manager, so nothing restarts a daemon that dies.
type machine struct {
	*lab.Host
	// number counts the hosts from 1.
	number int
	// needsReboot is set by faults that leave the product dead or confused.
	needsReboot bool
	// tracked is the process that the product tracks, if it has been looked up.
	tracked processes

	// power serialises boot and powerOff, because a fence agent can cut the power at any time.
	power sync.Mutex
	// init is the container's first process, or nil while the machine is off.
	init atomic.Pointer[lab.Process]
}

// bootScript runs as PID 1 in the host's directory. Its argument is the host name. Once the machine is up, it ignores
// SIGCHLD, so that the kernel reaps the orphans.
//
// The lab's directory may be below /var, which the script covers with the machine's own disk. --no-canonicalize keeps the
// paths of the shared directories relative, because their absolute paths would lead to that disk.
const bootScript = `
for dir in etc var usr; do
	mkdir -p disk/$dir work/$dir
	mount -t overlay disk -o lowerdir=/$dir,upperdir=disk/$dir,workdir=work/$dir /$dir
done
mount -t proc proc /proc
mount -t tmpfs run /run
mount -t tmpfs shm /dev/shm
mkdir /run/lock /run/power-off /run/common-storage
mount --no-canonicalize --bind ../common-storage /run/common-storage
mount --no-canonicalize --bind ../power-off /run/power-off
echo "$1" >/proc/sys/kernel/hostname
touch booted
exec env --ignore-signal=CHLD sleep infinity
`

var errPoweredOff = errors.New("the machine is off")

// install writes files to the disk before the first boot. Scripts become executable.
func (m *machine) install(files map[string]string) error {
	for path, content := range files {
		mode := os.FileMode(0o644)
		if strings.HasPrefix(content, "#!") {
			mode = 0o755
		}
		if err := writeFile(filepath.Join(m.Dir, "disk", path), []byte(content), mode); err != nil {
			return err
		}
	}
	return nil
}

// boot powers the machine on and connects its cable.
func (m *machine) boot(ctx context.Context) error {
	m.power.Lock()
	defer m.power.Unlock()
	args := []string{"--uts", "--ipc", "sh", "-ec", bootScript, "boot", m.Name}
	init, err := m.Start(lab.Spec{Name: "console", Path: "unshare", Args: args, Init: true})
	if err != nil {
		return err
	}
	for os.Remove(filepath.Join(m.Dir, "booted")) != nil {
		select {
		case <-init.Done():
			return fmt.Errorf("boot %s: %s", m, init.Log(1<<10))
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(10 * time.Millisecond):
		}
	}
	m.init.Store(init)
	return m.Repair()
}

// powerOff disconnects the machine, kills its processes, and clears the kernel state that a real host would lose.
func (m *machine) powerOff(ctx context.Context) error {
	m.power.Lock()
	defer m.power.Unlock()
	init := m.init.Swap(nil)
	if init == nil {
		return nil
	}
	return errors.Join(m.Cut(), init.Kill(), m.deleteVIP(ctx), m.flushFirewall(ctx))
}

func (m *machine) isOn() bool { return m.init.Load() != nil }

func (m *machine) deleteVIP(ctx context.Context) error {
	return describeFailure(m.Command(ctx, "ip", "addr", "flush", "to", vip.String()+"/32").CombinedOutput())
}

func (m *machine) flushFirewall(ctx context.Context) error {
	return describeFailure(m.Command(ctx, "nft", "flush", "ruleset").CombinedOutput())
}

// enter returns a command that runs inside the container.
func (m *machine) enter(ctx context.Context, args ...string) (*exec.Cmd, error) {
	init := m.init.Load()
	if init == nil {
		return nil, fmt.Errorf("%s: %w", m, errPoweredOff)
	}
	pid := strconv.Itoa(init.Pid)
	// In a chroot, the root of the container's mount namespace is not the container's root directory.
	options := []string{"--all", "--target", pid, "--root", "--wd=/proc/" + pid + "/root"}
	cmd := exec.CommandContext(ctx, "nsenter", append(options, args...)...)
	// Killing nsenter does not kill its child, which would keep the output pipes open.
	cmd.WaitDelay = time.Second
	return cmd, nil
}

// spawn starts a daemon. Its output goes to daemon.log in the host's directory.
func (m *machine) spawn(ctx context.Context, args ...string) error {
	cmd, err := m.enter(ctx, append([]string{"setsid", "--fork"}, args...)...)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(m.Dir, "daemon.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	return cmd.Run()
}

// output runs a shell script and returns its standard output. A script that hangs fails after settleTimeout.
func (m *machine) output(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	cmd, err := m.enter(ctx, "sh", "-c", script)
	if err != nil {
		return "", err
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %s: %w: %s%s", m, script, err, stdout, &stderr)
	}
	return string(stdout), nil
}

// run runs a shell script.
func (m *machine) run(ctx context.Context, script string) error {
	_, err := m.output(ctx, script)
	return err
}

// expect runs a shell script, and returns an error unless its output contains want.
func (m *machine) expect(ctx context.Context, script, want string) error {
	out, err := m.output(ctx, script)
	if err == nil && !strings.Contains(out, want) {
		return fmt.Errorf("%s: %s does not print %q: %s", m, script, want, out)
	}
	return err
}

// processes returns the product's processes, oldest first.
func (m *machine) processes() (processes, error) {
	init := m.init.Load()
	if init == nil {
		return nil, fmt.Errorf("%s: %w", m, errPoweredOff)
	}
	return processesBeside(init.Pid)
}

// signalOldest signals the first process with the given name, which is the one that a PID file would name.
func (m *machine) signalOldest(name string, signal syscall.Signal) error {
	named, err := m.processesNamed(name)
	if err != nil {
		return err
	}
	return named[:1].signal(signal)
}

// processesNamed returns at least one process, or an error.
func (m *machine) processesNamed(name string) (processes, error) {
	all, err := m.processes()
	if err != nil {
		return nil, err
	}
	var named processes
	for _, p := range all {
		if p.name == name {
			named = append(named, p)
		}
	}
	if len(named) == 0 {
		return nil, fmt.Errorf("%s does not run on %s", name, m)
	}
	return named, nil
}

// describeFailure adds the output of a failed command to its error.
func describeFailure(output []byte, err error) error {
	if err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

// writeFile is like os.WriteFile, but creates missing directories.
func writeFile(path string, content []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, mode)
}
