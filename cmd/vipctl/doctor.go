package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cmd/vipctl/doctor"
	"vipd/cmd/vipd/nodefile"
)

type diagnosis struct {
	Findings []doctor.Finding `json:"findings"`
}

func (c *ctl) doctorCommand() *cobra.Command {
	var config string
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check this host for problems that prevent vipd from working",
		Long: `doctor examines this host and prints problems with their remedies. It changes nothing. It checks:

  sysctls           arp_ignore, arp_announce, rp_filter, ip_nonlocal_bind, disable_ipv6
  other programs    whether NetworkManager or systemd-networkd removes vipd's addresses or links, or delays services
  kernel            support for nftables, bonding and macvlan; the daemon's capabilities
  clock             whether the clock's rate is being adjusted too much
  disk              free space and fsync latency in the data directory
  scripts           which users can write to the script directories
  ports             whether another program uses them, if the node is not a member yet or vipd is stopped
  peers             whether their ports are reachable, and whether full-size packets arrive
  firewall          whether nftables drops packets from other nodes or from VRRP routers, or vipd's TCP resets
  fence             rules and routes that bypass it, and traffic classes that it changes
  addresses         whether a host outside the cluster uses a virtual IP, whether this host's own connections use
                    one, and whether the groups' addresses are in the subnets of their interfaces

Run doctor as root; otherwise it lists the checks that it had to skip. If the daemon is not running,
doctor uses only the node file, and does not check peers or groups.

A problem prevents vipd from working. A warning may become a problem. The exit code is 1 if there is
a problem.`,
		Example: "  sudo vipctl doctor\n  sudo vipctl doctor -o json | jq -r '.findings[].remedy'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			host := c.host(ctx, config)
			result := diagnosis{doctor.Examine(ctx, host)}
			if result.Findings == nil {
				result.Findings = []doctor.Finding{} // [] rather than null in JSON
			}
			if err := c.print(result, func() string { return result.text(paintFor(c.stdout)) }); err != nil {
				return err
			}
			if n := result.count(doctor.Problem); n > 0 {
				return fmt.Errorf("problems: %d", n)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&config, "config", nodefile.DefaultPath, "the node file")
	return cmd
}

// host collects what doctor needs from the node file and the daemon. Errors are stored in the result, because doctor
// reports them as findings.
func (c *ctl) host(ctx context.Context, config string) doctor.Host {
	h := doctor.Host{Root: "/"}
	file, err := nodefile.Load(config)
	if err != nil {
		file = nodefile.Defaults()
	}
	h.File = file
	h.FileErr = err
	if resolved, resolveErr := nodefile.Resolve(file); resolveErr == nil {
		h.File = resolved
	} else {
		h.FileErr = errors.Join(err, resolveErr)
	}
	if c.path() == defaultSocket {
		c.socket = h.File.Socket
	}
	client := c.client(func(string) {})
	status, err := api.Call(ctx, client, api.StatusRequest{})
	if err != nil {
		h.DaemonErr = err
		return h
	}
	h.Status = &status
	h.Daemon = daemonAt(c.path())
	h.File.Witness = slices.ContainsFunc(status.Nodes, func(n api.NodeStatus) bool {
		return n.Name == status.Node && n.Role == "witness"
	})
	if spec, err := api.Call(ctx, client, api.SpecRequest{}); err == nil {
		h.Spec = &spec
	}
	return h
}

// daemonAt returns the PID of the process that listens on a socket, or 0 if it is unknown.
func daemonAt(socket string) int {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket, Net: "unix"})
	if err != nil {
		return 0
	}
	defer conn.Close()
	daemon, _ := api.PeerOf(conn)
	return daemon.PID
}

func (d diagnosis) count(s doctor.Severity) (n int) {
	for _, f := range d.Findings {
		if f.Severity == s {
			n++
		}
	}
	return n
}

func (d diagnosis) text(p paint) string {
	var b strings.Builder
	for _, f := range d.Findings {
		head := fmt.Sprintf("%s: %s: %s", f.Severity, f.About, f.Text)
		switch f.Severity {
		case doctor.Problem:
			head = p.bad(head)
		case doctor.Warning:
			head = p.warn(head)
		}
		fmt.Fprintln(&b, head)
		if f.Remedy != "" {
			fmt.Fprintln(&b, "  "+f.Remedy)
		}
	}
	switch {
	case d.count(doctor.Problem) > 0:
	case d.count(doctor.Warning) > 0:
		fmt.Fprintln(&b, "No problems found, but there are warnings.")
	default:
		fmt.Fprintln(&b, "No problems found.")
	}
	return b.String()
}
