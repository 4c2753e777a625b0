package main

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/spec"
)

// invitation is the command that makes another machine the cluster's witness.
type invitation struct {
	Command string    `json:"command"`
	Expires time.Time `json:"expires"` // according to the leader's clock
}

func (c *ctl) witnessCommand() *cobra.Command {
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "witness [HOST[:PORT]]",
		Short: "Print the command that makes a third machine this cluster's witness",
		Long: `witness prints a command that starts a witness on a third machine. With a witness, a cluster of two
hosts survives the failure of either. Any Linux machine that is always on will do: a NAS, a router,
a Raspberry Pi or a small virtual server. A witness votes but never holds an address. It needs no
privileges and no access to the service network.

A witness does not receive the cluster secret, and cannot configure the hosts. It can read the
specification with its passwords, and a compromised one can cause an outage or split brain. Allow
only the members' addresses to reach its ports.

A witness serves one cluster. To serve several clusters from one machine, run one witness for each,
with its own data directory and ports.

With HOST, the command starts a container with published ports, so load vipd's container image on
that machine first. HOST is the name or address at which the members reach the machine, and PORT is
the first of two consecutive ports, TCP and UDP (default 7956). Without HOST, the command runs vipd
directly, as any user. The witness must also be able to reach the members. The manual's page on
installation has a unit that starts such a witness at boot.

The command contains a single-use token that expires and admits only a witness.`,
		Example: `  vipctl witness
  vipctl witness nas.example.net
  vipctl witness nas.example.net | ssh nas.example.net sh`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			at := ""
			if len(args) > 0 {
				at = args[0]
			}
			start, err := witnessStart(at)
			if err != nil {
				return err
			}
			token, err := call(cmd.Context(), c, api.TokenRequest{TTL: ttl, Witness: true})
			if err != nil {
				return err
			}
			i := invitation{Command: fmt.Sprintf(start, token.Token), Expires: token.Expires}
			return c.print(i, func() string {
				return fmt.Sprintf("# Run this on the third machine within %v. It works once.\n%s\n",
					spec.Duration(ttl), i.Command)
			})
		},
	}
	cmd.Flags().DurationVar(&ttl, "ttl", 24*time.Hour, "how long the command is valid")
	return cmd
}

// witnessStart returns the command that starts a witness, with %s in place of the token. address is the HOST[:PORT]
// at which the members reach a container; if it is empty, the command runs vipd directly.
func witnessStart(address string) (string, error) {
	if address == "" {
		return "VIPD_TOKEN=%s vipd --witness --data ~/.vipd", nil
	}
	port, ok := witnessPort(address)
	if !ok {
		return "", usagef("%q is not a valid HOST[:PORT], such as nas.example.net or 192.0.2.7:17956",
			spec.Short(address))
	}
	const docker = "docker run -d --name vipd-witness --hostname witness --restart unless-stopped " +
		"-v vipd:/var/lib/vipd \\\n" +
		"  -p %[1]d:7956/udp -p %[1]d-%[2]d:7956-7957 -e VIPD_TOKEN=%%s \\\n" +
		"  vipd --witness --advertise %[3]s"
	if strings.Contains(address, "[") {
		address = "'" + address + "'" // A shell takes brackets for a pattern.
	}
	return fmt.Sprintf(docker, port, port+1, address), nil
}

// witnessPort validates HOST[:PORT] and returns the first of the witness's two ports.
func witnessPort(address string) (port uint64, ok bool) {
	host, portText := address, ""
	if _, err := netip.ParseAddr(address); err != nil && strings.Contains(address, ":") {
		host, portText, err = net.SplitHostPort(address)
		if err != nil {
			return 0, false
		}
	}
	port, err := strconv.ParseUint(cmp.Or(portText, "7956"), 10, 16)
	validPort := err == nil && port > 0 && port < 65535
	return port, validPort && plainHost.MatchString(host)
}

// plainHost matches the characters of host names and addresses, to which a shell gives no meaning.
var plainHost = regexp.MustCompile(`^[\w:][\w.:-]*$`)
