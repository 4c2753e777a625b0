package consensus

import (
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// Logger returns a logger for Raft that writes everything at debug level. Raft logs every failed attempt to reach a
// peer as an error, several times a second; operators get the same facts from the status and the history.
func Logger(to *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name:        "raft",
		Level:       hclog.Info,
		DisableTime: true,
		Output:      slog.NewLogLogger(to.Handler(), slog.LevelDebug).Writer(),
	})
}
