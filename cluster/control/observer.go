package control

import (
	"context"

	"vipd/cluster/control/serving"
	"vipd/cluster/script"
)

// Observer is told what the control tier does. The status tier implements it. No method may block.
type Observer interface {
	// Takeovers is called when this node has begun to serve groups, and the log says so.
	Takeovers([]serving.Takeover)
	// ScriptStarted is called before a hook starts. It returns the function to call when the hook has exited.
	ScriptStarted(script.Command) (exited func(output string, err error))
}

// SetObserver sets the Observer. Call it before the first datagram arrives.
func (c *Control) SetObserver(observer Observer) { c.observer = observer }

type noObserver struct{}

func (noObserver) Takeovers([]serving.Takeover)                     {}
func (noObserver) ScriptStarted(script.Command) func(string, error) { return func(string, error) {} }

// observedScripts runs hooks, and tells the Observer about them.
type observedScripts struct {
	script.Executor
	control *Control
}

func (s observedScripts) Exec(ctx context.Context, c script.Command) (string, error) {
	exited := s.control.observer.ScriptStarted(c)
	output, err := s.Executor.Exec(ctx, c)
	exited(output, err)
	return output, err
}
