package check

import (
	"context"
	"errors"

	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// scriptRunner checks that a script exits with status 0. A script that cannot be started has failed.
func scriptRunner(scripts script.Executor, c state.ScriptCheck) runFunc {
	return func(ctx context.Context) outcome {
		output, err := scripts.Exec(ctx, script.Command{Path: c.Path, Args: c.Args, Background: true})
		switch {
		case errors.Is(err, script.ErrCannotRun):
			return failed(err)
		case err != nil:
			return outcome{Text: script.Summary(err.Error(), output)}
		}
		return outcome{OK: true, Text: script.OneLine(output)}
	}
}
