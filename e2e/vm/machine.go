package vm

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// machine is one run of qemu.
type machine struct {
	kernel  kernel
	image   string
	dir     string // receives the console log
	options Options
}

// run boots the machine and calls line for each line of the test binary's output. It returns when the machine stops,
// and stops the machine when ctx is done.
func (m machine) run(ctx context.Context, line func(string)) error {
	cmd := m.qemuCommand(ctx)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.WaitDelay = 2 * time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("start the machine: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the machine: %w", err)
	}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		line(strings.TrimRight(lines.Text(), "\r"))
	}
	err = cmd.Wait()
	if ctx.Err() != nil {
		return fmt.Errorf("stopped the machine after %s: %w", runTimeout, context.Cause(ctx))
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", qemu, err, strings.TrimSpace(stderr.String()))
	}
	return lines.Err()
}

// qemuCommand returns the command that runs the machine.
func (m machine) qemuCommand(ctx context.Context) *exec.Cmd {
	args := []string{
		"-accel", "tcg", "-cpu", "qemu64,+rdrand", "-m", strconv.Itoa(m.options.MemoryMiB),
		"-display", "none", "-monitor", "none", "-nodefaults", "-no-reboot",
		"-qmp", "unix:" + m.controlFile() + ",server=on,wait=off",
		// The first serial port carries the kernel's messages, and the second the test output.
		"-serial", "file:" + m.consoleFile(), "-serial", "stdio",
		"-kernel", m.kernel.image, "-initrd", m.image,
		// The last options save emulation time: no CPU mitigations, no page zeroing, and no clocksource watchdog.
		"-append", "console=ttyS0 loglevel=5 panic=-1 random.trust_cpu=on mitigations=off init_on_alloc=0 tsc=reliable",
	}
	if m.options.Root != "" {
		args = append(args, "-drive", "if=virtio,format=raw,readonly=on,file="+m.diskFile())
	}
	if m.options.Cable == nil {
		// Each instruction advances the clock by 2 ns, and idle time is skipped. QEMU 7.2 can hang in this mode with several CPUs.
		args = append(args, "-smp", "1", "-icount", "shift=1,sleep=off")
		return exec.CommandContext(ctx, qemu, args...)
	}

	// The machine must keep up with its peers on the host, so it gets two CPUs and a high priority.
	nic := "virtio-net-pci,netdev=cable,mac=" + m.options.MAC.String()
	args = append(args, "-smp", "2", "-netdev", "tap,id=cable,fd=3", "-device", nic)
	cmd := exec.CommandContext(ctx, "nice", append([]string{"-n", "-15", qemu}, args...)...)
	cmd.ExtraFiles = []*os.File{m.options.Cable} // becomes descriptor 3
	return cmd
}

func (m machine) consoleFile() string { return filepath.Join(m.dir, "console.log") }

func (m machine) diskFile() string { return filepath.Join(m.dir, "disk") }

func (m machine) controlFile() string { return filepath.Join(m.dir, "control") }

// console returns the tail of the output of the kernel and init.
func (m machine) console() string {
	text, err := os.ReadFile(m.consoleFile())
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.ReplaceAll(strings.TrimSpace(string(text)), "\r", ""), "\n")
	return strings.Join(lines[max(0, len(lines)-25):], "\n")
}
