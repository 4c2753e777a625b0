package harness

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/e2e/lab"
)

// startupLogSize is the number of log bytes that are shown when a daemon fails to start.
const startupLogSize = 2 << 10

// NodeOptions configures one daemon.
type NodeOptions struct {
	// Name is the node's name. The default is the host's name.
	Name string
	// DataDir is an absolute path. The default is a directory below the host's own.
	DataDir string
	// Config is YAML that is appended to the node file.
	Config string
	// Backbone makes the daemon listen on the second network.
	Backbone bool
	// Loopback makes the daemon listen on 127.0.0.1.
	Loopback bool
}

// Node is the daemon on one host. Its data directory survives restarts.
type Node struct {
	Name string
	Host *lab.Host
	// Client talks to the daemon, across restarts.
	Client *api.Client
	// Socket, DataDir and NodeFile are absolute paths.
	Socket, DataDir, NodeFile string

	wrapper []string

	mu      sync.Mutex
	bin     string // directory of the installed programs
	process *lab.Process
}

// newNode writes the node file and starts nothing.
func newNode(bin string, host *lab.Host, o NodeOptions) (*Node, error) {
	n := &Node{
		Name: host.Name, Host: host, bin: bin,
		Socket:   filepath.Join(host.Dir, "vipd.sock"),
		DataDir:  filepath.Join(host.Dir, "data"),
		NodeFile: filepath.Join(host.Dir, "vipd.yaml"),
	}
	if o.Name != "" {
		n.Name = o.Name
	}
	if o.DataDir != "" {
		n.DataDir = o.DataDir
	}
	n.Client = api.NewClient(n.Socket, func(string) {})
	listen := host.IPv4.Addr()
	if o.Backbone {
		listen = host.Second.IPv4.Addr()
	}
	if o.Loopback {
		listen = netip.MustParseAddr("127.0.0.1")
	}
	text := fmt.Sprintf("node: %s\nlisten: %s\ndata_dir: %s\nsocket: %s\n%s",
		n.Name, listen, n.DataDir, n.Socket, o.Config)
	if err := os.WriteFile(n.NodeFile, []byte(text), 0o644); err != nil {
		return nil, fmt.Errorf("write the node file of %s: %w", n.Name, err)
	}
	return n, nil
}

// Start starts the daemon and waits until it responds on its socket. If the daemon exits instead, the error includes
// the tail of its log.
func (n *Node) Start(ctx context.Context) error {
	command := append(slices.Clone(n.wrapper), filepath.Join(n.installed(), "vipd"), "--config", n.NodeFile)
	p, err := n.Host.Start(lab.Spec{Name: "vipd", Path: command[0], Args: command[1:]})
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.process = p
	n.mu.Unlock()
	return Await(ctx, "vipd on "+n.Name+" responds", func(ctx context.Context) error {
		select {
		case <-p.Done():
			return permanentError{fmt.Errorf("vipd on %s exited: %w\n%s", n.Name, p.Wait(ctx), p.Log(startupLogSize))}
		default:
		}
		_, err := api.Call(ctx, n.Client, api.StatusRequest{})
		return err
	})
}

// Guard runs `vipd --guard`, which blocks the cluster's VIPs. A real host does this at boot, before its network is up.
func (n *Node) Guard(ctx context.Context) error {
	out, err := n.Host.Command(ctx, filepath.Join(n.installed(), "vipd"), "--config", n.NodeFile, "--guard").CombinedOutput()
	if err != nil {
		return fmt.Errorf("vipd --guard on %s: %w: %s", n.Name, err, out)
	}
	return nil
}

// Process returns the daemon's most recent process. It returns nil before the first start.
func (n *Node) Process() *lab.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

// Running reports whether the daemon's process exists. A suspended process counts as running.
func (n *Node) Running() bool {
	p := n.Process()
	if p == nil {
		return false
	}
	select {
	case <-p.Done():
		return false
	default:
		return true
	}
}

// Kill kills the daemon with SIGKILL. Its helper process exits when the lease has ended.
func (n *Node) Kill() error { return n.Process().Kill() }

// KillAll kills the daemon and its helper process, as systemd does.
func (n *Node) KillAll() error {
	if err := n.Stop(); err != nil { // Otherwise the daemon would start a new helper.
		return err
	}
	if err := n.SignalChildren(unix.SIGKILL); err != nil {
		return err
	}
	return n.Kill()
}

// SignalChildren sends a signal to the daemon's child processes, which include its helper.
func (n *Node) SignalChildren(signal unix.Signal) error {
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.Process().Pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // The thread may have exited.
		for child := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(child)
			err = errors.Join(err, unix.Kill(pid, signal))
		}
	}
	return err
}

// Stop suspends the daemon (SIGSTOP).
func (n *Node) Stop() error { return n.Process().Stop() }

// Cont resumes a suspended daemon.
func (n *Node) Cont() error { return n.Process().Cont() }

// Terminate stops the daemon with SIGTERM and waits for it to exit. A non-zero exit status is an error. If ctx is done
// first, the daemon gets SIGQUIT, which dumps its goroutines to the log.
func (n *Node) Terminate(ctx context.Context) error {
	p := n.Process()
	err := p.Terminate(ctx)
	if ctx.Err() != nil && unix.Kill(p.Pid, unix.SIGQUIT) == nil {
		<-p.Done()
	}
	return err
}

// Restart starts a daemon that has exited, and waits until it has a lease.
func (n *Node) Restart(ctx context.Context) error {
	if n.Running() {
		return errors.New("restart " + n.Name + ": it is still running")
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	return n.AwaitLease(ctx)
}

// Upgrade makes the next start use the simulated future release; see [NextBinaries].
func (n *Node) Upgrade(ctx context.Context) error {
	bin, err := NextBinaries(ctx)
	if err == nil {
		n.Install(bin)
	}
	return err
}

// Downgrade makes the next start use the current release again.
func (n *Node) Downgrade(ctx context.Context) error {
	bin, err := Binaries(ctx)
	if err == nil {
		n.Install(bin)
	}
	return err
}

// Install replaces the node's programs with those in a directory. As with a package, a running daemon is not affected.
func (n *Node) Install(bin string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.bin = bin
}

// Vipctl runs the installed vipctl on the node's host, and returns its standard output.
func (n *Node) Vipctl(ctx context.Context, stdin string, args ...string) (string, error) {
	cmd := n.Host.Command(ctx, filepath.Join(n.installed(), "vipctl"), append([]string{"--socket", n.Socket}, args...)...)
	var stdout, stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("vipctl %s on %s: %w\n%s%s", strings.Join(args, " "), n, err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

func (n *Node) installed() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.bin
}

// AwaitLease waits until the node has a lease.
func (n *Node) AwaitLease(ctx context.Context) error {
	return Await(ctx, n.Name+" has a lease", func(ctx context.Context) error {
		s, err := api.Call(ctx, n.Client, api.StatusRequest{})
		if err == nil && !s.Quorum {
			err = fmt.Errorf("conditions = %q", s.Conditions)
		}
		return err
	})
}

// Status returns the daemon's view of the cluster.
func (n *Node) Status(ctx context.Context) (api.Status, error) {
	return api.Call(ctx, n.Client, api.StatusRequest{})
}

// Log returns the last bytes of the node's log, across restarts.
func (n *Node) Log(bytes int64) string {
	if p := n.Process(); p != nil {
		return p.Log(bytes)
	}
	return ""
}

// String returns the node's name.
func (n *Node) String() string { return n.Name }

// pollStatus requests the daemon's status with a quarter of the remaining time, so that a suspended daemon does not
// use up the time for the other nodes.
func (n *Node) pollStatus(ctx context.Context) (api.Status, error) {
	deadline, _ := ctx.Deadline() // Await always sets a deadline.
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/4)
	defer cancel()
	return api.Call(ctx, n.Client, api.StatusRequest{})
}
