package check

import (
	"context"
	"fmt"

	"vipd/bond"
	"vipd/cluster/core/state"
	"vipd/vip"
)

// interfaceRunner checks that an interface is up and has a carrier.
func (m *Monitor) interfaceRunner(name string) runFunc {
	return func(context.Context) outcome {
		links, err := m.opts.Host.Interfaces()
		if err != nil {
			return failed(err)
		}
		if problem := InterfaceProblem(links, name); problem != "" {
			return outcome{Text: problem}
		}
		return outcome{OK: true}
	}
}

// bondRunner checks that a bond has enough usable links: all of them, unless the check names a number.
func (m *Monitor) bondRunner(b *state.BondCheck) runFunc {
	return func(context.Context) outcome {
		s, err := m.opts.Links.Status(b.Name)
		if err != nil {
			return failed(err)
		}
		return bondOutcome(s, b)
	}
}

func bondOutcome(s bond.Status, b *state.BondCheck) outcome {
	usable := s.Usable()
	total := len(s.Members)
	wanted := b.Links
	if wanted == 0 {
		wanted = max(total, 1)
	}
	what := fmt.Sprintf("%d of %d links usable", usable, total)
	switch health := s.Health(1); {
	case s.Exists && s.Kind != "bond" && s.Kind != "team":
		return outcome{Text: "it is not a bond"}
	case health.Unfit:
		return outcome{Text: health.Reason}
	case usable < wanted && b.Links > 0:
		return outcome{Text: fmt.Sprintf("%s, fewer than %d", what, wanted)}
	}
	return outcome{OK: usable >= wanted, Text: what}
}

// InterfaceProblem returns why a node cannot use the named interface, as a clause about the node. It returns "" if the
// interface is usable.
func InterfaceProblem(links map[string]vip.Interface, name string) string {
	link, ok := links[name]
	switch {
	case !ok:
		return "it has no interface " + name
	case !link.Up:
		return "its interface " + name + " is down"
	case !link.Running:
		return "its interface " + name + " has no carrier"
	}
	return ""
}
