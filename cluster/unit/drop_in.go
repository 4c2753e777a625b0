package unit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"vipd/cluster/script"
)

const (
	configDir  = "/etc/systemd/system"
	dropInName = "vipd-lease.conf"
)

// dropIn reserves a unit. Unlike a condition, a dependency also applies to the restarts that Restart= causes. A restart
// after the keeper's own kill could come before systemd has seen the keeper exit, so there is none.
const dropIn = `# vipd has written this file, because a group has this unit as its service. It runs only on that group's holder.
[Unit]
Requisite=vipd-lease@%n.service
After=vipd-lease@%n.service
[Service]
RestartPreventExitStatus=SIGKILL
`

func dropInOf(unit string) string { return filepath.Join(configDir, unit+".d", dropInName) }

// Reserved implements [platform.Systemd].
func (s *Systemd) Reserved() (units []string) {
	paths, _ := filepath.Glob(dropInOf("*.service")) // Glob fails only for a malformed pattern.
	for _, path := range paths {
		units = append(units, strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d"))
	}
	return units
}

// writeDropIn is run by root, because the daemon may not write to /etc. It leaves either the whole file or none.
const writeDropIn = `mkdir -p "${1%/*}" && printf %s "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}" &&
exec systemctl daemon-reload`

func (s *Systemd) addDropIn(ctx context.Context, unit string) error {
	_, err := s.run(ctx, "sh", "-c", writeDropIn, "vipd", dropInOf(unit), dropIn)
	return err
}

// Free implements [platform.Systemd].
func (s *Systemd) Free(ctx context.Context, unit string) error {
	if _, err := os.Stat(dropInOf(unit)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	const remove = `rm "$1" && rmdir --ignore-fail-on-non-empty "${1%/*}" && exec systemctl daemon-reload`
	_, err := s.run(ctx, "sh", "-c", remove, "vipd", dropInOf(unit))
	return err
}

// run runs a program as root. Its error has the first line of the program's output.
func (s *Systemd) run(ctx context.Context, program string, args ...string) (string, error) {
	output, err := s.programs.Exec(ctx, script.Command{Path: program, Args: args, System: true})
	if err != nil && ctx.Err() == nil && !errors.Is(err, script.ErrCannotRun) {
		err = errors.New(script.Summary(program+" failed", output))
	}
	return output, err
}
