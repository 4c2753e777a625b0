package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"vipd/e2e/harness"
)

// vipctl runs vipctl on a node and prints the command and its output.
func (d *demo) vipctl(ctx context.Context, n *harness.Node, stdin string, args ...string) error {
	shown := "vipctl " + strings.Join(args, " ")
	fmt.Fprintln(d.out, d.paint.faint(n.Name+"$ ")+shown)
	out, err := d.runQuietly(ctx, n, stdin, args...)
	for line := range strings.Lines(out) {
		_, _ = io.WriteString(d.out, "  "+line)
	}
	if err != nil {
		return fmt.Errorf("%s on %s: %w", shown, n, err)
	}
	return nil
}

// status prints a node's view of the cluster, even if the cluster is degraded.
func (d *demo) status(ctx context.Context, n *harness.Node) error {
	err := d.vipctl(ctx, n, "", "status")
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() < 3 {
		return nil // Exit codes 1 and 2 only repeat the state that was printed.
	}
	return err
}

// runQuietly runs vipctl on a node and returns its standard output.
func (d *demo) runQuietly(ctx context.Context, n *harness.Node, stdin string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(d.bin, "vipctl"), args...)
	cmd.Env = append(os.Environ(), "VIPD_SOCKET="+n.Socket)
	cmd.Stdin = strings.NewReader(stdin)
	var out, stderr bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%w\n%s", err, stderr.Bytes())
	}
	return out.String(), nil
}

// explain prints commands for experimenting with the cluster that KEEP=1 leaves running.
func (d *demo) explain() {
	c := d.cluster
	n := c.Nodes[0]
	last := c.Nodes[len(c.Nodes)-1]
	d.chapter("The cluster keeps running until you press Ctrl-C")
	// The shell must be in the node's namespace, or `vipctl doctor` would examine and use the network of the real host.
	d.say("In another terminal, as root, open a shell on %s and try vipctl:", n)
	d.say(`  ip netns exec %s env VIPD_SOCKET=%s PATH=%s:"$PATH" bash`, n.Host.Namespace.Name, n.Socket, d.bin)
	d.say("  vipctl doctor --config %s", n.NodeFile)
	d.say("  watch -n 0.2 vipctl status")
	d.say("Ping the VIP from the client:")
	d.say("  ip netns exec %s ping -i 0.01 %s", c.Lab.Client.Namespace.Name, vip4)
	d.say("Cut the cable of %s, and reconnect it:", last)
	d.say("  ip -n %s link set %s nomaster", c.Lab.Switch.Name, last.Host.Name)
	d.say("  ip -n %s link set %s master br0", c.Lab.Switch.Name, last.Host.Name)
	d.say("Kill, suspend or stop a daemon:")
	for _, n := range c.Nodes {
		d.say("  kill -9 %d    # %s; start it again: ip netns exec %s %s/vipd --config %s",
			n.Process().Pid, n, n.Host.Namespace.Name, d.bin, n.NodeFile)
	}
	d.say("The log of %s is %s", n, filepath.Join(n.Host.Dir, "vipd.log"))
}
