package health

import (
	"context"
	"errors"

	"vipd/cluster/script"
	"vipd/cluster/state"
)

func scriptRunner(scripts *script.Runner, c state.ScriptCheck) runner {
	return func(ctx context.Context) CheckOutcome {
		output, err := scripts.Exec(ctx, script.Command{Path: c.Path, Args: c.Args})
		switch {
		case errors.Is(err, script.ErrCannotRun):
			return failed(err)
		case err != nil:
			return CheckOutcome{Text: script.Summary(err.Error(), output)}
		}
		return CheckOutcome{OK: true, Text: script.OneLine(output)}
	}
}
