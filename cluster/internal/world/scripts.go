package world

import (
	"context"
	"fmt"

	"vipd/cluster/script"
)

// Script stands in for an executable that a daemon runs on a host. It must return soon after ctx ends.
type Script func(ctx context.Context, h *Host) error

// Install makes a script available on all hosts.
func (w *World) Install(path string, s Script) { w.scripts.Store(path, s) }

// processScripts runs the installed scripts for a process.
type processScripts struct{ *process }

func (p processScripts) MayRun(path string) error {
	_, err := p.find(path)
	return err
}

func (p processScripts) Exec(ctx context.Context, c script.Command) (string, error) {
	run, err := p.find(c.Path)
	if err != nil {
		return "", err
	}
	w := p.host.world
	w.mu.Lock()
	dead := p.dead
	w.mu.Unlock()
	if dead {
		return "", errKilled
	}
	w.note("%s runs %s", p.host.Name, c.Path)
	return "", run(ctx, p.host)
}

func (p processScripts) find(path string) (Script, error) {
	value, _ := p.host.world.scripts.Load(path)
	s, ok := value.(Script)
	if !ok {
		return nil, fmt.Errorf("%s is not installed", path)
	}
	return s, nil
}
