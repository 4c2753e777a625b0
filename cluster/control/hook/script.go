package hook

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/script"
)

// Holder reports which groups this node serves, like [serving.Reconciler].
type Holder interface {
	Active() serving.ActiveGroups
	// ActiveChanged is notified when the result of Active changes.
	ActiveChanged() *loop.Topic
}

// timeoutError reports that a script was killed after this time.
type timeoutError time.Duration

func (e timeoutError) Error() string { return fmt.Sprintf("timed out after %v", time.Duration(e)) }

// execFunc runs a script, like [script.Runner.Exec].
type execFunc func(context.Context, script.Command) (output string, err error)

// runScript runs a script, and returns a timeoutError if it had to be killed.
func runScript(ctx context.Context, exec execFunc, c script.Command, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	output, err := exec(ctx, c)
	if errors.Is(err, context.DeadlineExceeded) {
		return output, timeoutError(timeout)
	}
	return output, err
}

// groupEnv returns the environment variables that every script of a group receives.
func groupEnv(node string, g *state.Group) []string {
	prefixes := make([]string, len(g.Addresses))
	for i, address := range g.Addresses {
		prefixes[i] = address.Prefix.String()
	}
	return []string{
		"VIPD_GROUP=" + g.Name,
		"VIPD_NODE=" + node,
		"VIPD_INTERFACE=" + g.Addresses[0].Interface,
		"VIPD_ADDRESSES=" + strings.Join(prefixes, " "),
	}
}
