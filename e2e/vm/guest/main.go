// Command guest is the init process of a test machine. It mounts the usual file systems, loads kernel modules, runs the
// test binary, reports its exit status, and stops the machine.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"vipd/e2e/vm/guest/task"
)

func main() {
	if os.Getpid() != 1 {
		fmt.Fprintln(os.Stderr, "guest: must run as PID 1 of a test machine")
		os.Exit(1)
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "guest:", err)
	}
	// QEMU runs with -no-reboot, so it exits when the guest restarts.
	if err := unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART); err != nil {
		fmt.Fprintln(os.Stderr, "guest: restart:", err)
	}
}

func run() error {
	if err := mountAll(); err != nil {
		return err
	}
	text, err := os.ReadFile(task.File)
	if err != nil {
		return err
	}
	var work task.Task
	if err := json.Unmarshal(text, &work); err != nil {
		return fmt.Errorf("read %s: %w", task.File, err)
	}
	for _, m := range work.Modules {
		if err := loadModule(m); err != nil {
			return err
		}
	}
	if work.RootCopy != "" {
		if err := switchRoot(work.RootCopy); err != nil {
			return fmt.Errorf("use the disk as the root file system: %w", err)
		}
	}
	out, err := os.OpenFile(task.Device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer out.Close()
	code, err := runTests(work, out)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s%d\n", task.ExitPrefix, code)
	// With a non-zero argument, TCSBRK waits until the serial port has sent all output.
	return unix.IoctlSetInt(int(out.Fd()), unix.TCSBRK, 1)
}

func runTests(work task.Task, out *os.File) (int, error) {
	cmd := exec.Command(task.Binary, work.Args...)
	cmd.Env = work.Env
	cmd.Dir = task.Dir
	cmd.Stdout = out
	cmd.Stderr = out
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return 0, fmt.Errorf("run the tests: %w", err)
	}
	return cmd.ProcessState.ExitCode(), nil
}

// mountAll does not mount /tmp, because the root is already in memory and may contain files there.
func mountAll() error {
	for _, m := range []struct{ kind, at string }{
		{"devtmpfs", "/dev"}, {"proc", "/proc"}, {"sysfs", "/sys"}, {"tmpfs", "/run"},
	} {
		err := unix.Mount(m.kind, m.at, m.kind, 0, "")
		// The kernel may have mounted /dev already.
		if err != nil && !errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("mount %s: %w", m.at, err)
		}
	}
	return nil
}

// switchRoot puts the system on the disk over the files of the initramfs, and mounts it again at a directory.
func switchRoot(again string) error {
	const disk = "/dev/vda"
	steps := []func() error{
		func() error { return mount(disk, "/run/system", "ext4", unix.MS_RDONLY, "") },
		func() error { return mount("memory", "/run/memory", "tmpfs", 0, "size=90%") },
		func() error {
			return errors.Join(os.Mkdir("/run/memory/upper", 0o755), os.Mkdir("/run/memory/work", 0o755))
		},
		func() error {
			return mount("root", "/run/root", "overlay", 0, "lowerdir=/run/system:/,upperdir=/run/memory/upper,workdir=/run/memory/work")
		},
		func() error { return os.Chdir("/run/root") },
		func() error { return unix.Mount(".", "/", "", unix.MS_MOVE, "") },
		func() error { return unix.Chroot(".") },
		mountAll,
		func() error { return mount(disk, again, "ext4", unix.MS_RDONLY, "") },
		// An overlay cannot be the upper layer of another, so /tmp is replaced. It keeps the files that the host has put there.
		func() error { return mount("tmp", "/run/tmp", "tmpfs", 0, "size=90%") },
		func() error { return os.CopyFS("/run/tmp", os.DirFS("/tmp")) },
		func() error { return unix.Mount("/run/tmp", "/tmp", "", unix.MS_MOVE, "") },
		func() error { return mount("devpts", "/dev/pts", "devpts", 0, "") },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func mount(source, at, kind string, flags uintptr, options string) error {
	if err := errors.Join(os.MkdirAll(at, 0o755), unix.Mount(source, at, kind, flags, options)); err != nil {
		return fmt.Errorf("mount %s: %w", at, err)
	}
	return nil
}

func loadModule(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	err = unix.FinitModule(int(f.Fd()), "", 0)
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("load %s: %w", file, err)
	}
	return nil
}
