package lab

import (
	"context"
	"os/exec"
)

// Cmd is a short-lived command in a host's network namespace. Unlike "ip netns exec", it needs no wrapper process.
type Cmd struct {
	// Cmd holds the arguments, files and environment. Call the methods of the outer type, because those of exec.Cmd
	// would start the process outside the namespace.
	*exec.Cmd
	ns *Namespace
}

// Command prepares a short-lived command in the host's namespace. The command is killed when ctx is done. Use
// [Host.Start] for daemons.
func (h *Host) Command(ctx context.Context, name string, args ...string) *Cmd {
	return &Cmd{Cmd: exec.CommandContext(ctx, name, args...), ns: h.Namespace}
}

// Run calls the method of exec.Cmd in the host's namespace.
func (c *Cmd) Run() error { return c.ns.Do(c.Cmd.Run) }

// Start calls the method of exec.Cmd in the host's namespace.
func (c *Cmd) Start() error { return c.ns.Do(c.Cmd.Start) }

// Output calls the method of exec.Cmd in the host's namespace.
func (c *Cmd) Output() (out []byte, err error) {
	err = c.ns.Do(func() error {
		out, err = c.Cmd.Output()
		return err
	})
	return out, err
}

// CombinedOutput calls the method of exec.Cmd in the host's namespace.
func (c *Cmd) CombinedOutput() (out []byte, err error) {
	err = c.ns.Do(func() error {
		out, err = c.Cmd.CombinedOutput()
		return err
	})
	return out, err
}
