package importer

import (
	"net"
	"regexp"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// wrapping matches a `sh -c` prefix, and redirections that discard output.
var wrapping = regexp.MustCompile(`^\S*sh -c |(?: [12&]?> ?/dev/null| 2>&1)+$`)

// builtIns lists the commands that a built-in check can replace, because it succeeds whenever the command does. pgrep
// qualifies only with -x, since it otherwise matches substrings. curl does not, since it accepts any HTTP status by
// default.
var builtIns = []struct {
	command     *regexp.Regexp
	set         func(c *state.Check, args []string)
	description string
}{
	{
		command: regexp.MustCompile(`^(?:/\S*/)?(?:killall(?: -q)* (?:-0|-s ?0)(?: -q)*|pidof(?: -[qs])*|` +
			`pkill -0 -x|pkill -x -0|pgrep -x) (\w[\w-]*)$`),
		set:         func(c *state.Check, args []string) { c.Process = &state.ProcessCheck{Name: args[0], Quorum: 1} },
		description: "becomes a built-in check for a process with exactly this name",
	},
	{
		command: regexp.MustCompile(
			`^(?:/\S*/)?systemctl(?: -q| --quiet)* is-active(?: -q| --quiet)* (\w[\w:.@-]*)(?: -q| --quiet)*$`),
		set:         func(c *state.Check, args []string) { c.Unit = spec.WithUnitType(args[0]) },
		description: "becomes a built-in check of this systemd unit",
	},
	{
		command:     regexp.MustCompile(`^<\s*/dev/tcp/([^/\s]+)/(\d+)$`), // used in keepalived's own samples
		set:         setTCPCheck,
		description: "becomes a built-in TCP check",
	},
	{
		command: regexp.MustCompile(
			`^(?:/\S*/)?(?:nc|ncat|netcat)(?: -v| -w ?\d+)* -v?zv?(?: -v| -w ?\d+)* (\S+) (\d+)$`),
		set:         setTCPCheck,
		description: "becomes a built-in TCP check",
	},
}

func setTCPCheck(c *state.Check, args []string) { c.TCP = net.JoinHostPort(args[0], args[1]) }

// builtIn sets c to the built-in equivalent of command and returns a description. It returns "" if there is none.
func builtIn(command string, c *state.Check) (description string) {
	command = wrapping.ReplaceAllString(command, "")
	for _, b := range builtIns {
		if m := b.command.FindStringSubmatch(command); m != nil {
			b.set(c, m[1:])
			return b.description
		}
	}
	return ""
}
