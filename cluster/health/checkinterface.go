package health

import (
	"context"
	"fmt"

	"vipd/bond"
	"vipd/cluster/state"
	"vipd/vip"
)

func (m *Monitor) link(name string) runner {
	return func(context.Context) CheckOutcome {
		links, err := m.host.Interfaces()
		if err != nil {
			return failed(err)
		}
		if problem := LinkProblem(links, name); problem != "" {
			return CheckOutcome{Text: problem}
		}
		return CheckOutcome{OK: true}
	}
}

func (m *Monitor) bond(b *state.BondCheck) runner {
	return func(context.Context) CheckOutcome {
		s, err := m.links.Status(b.Name)
		if err != nil {
			return failed(err)
		}
		return bonded(s, b)
	}
}

func bonded(s bond.Status, b *state.BondCheck) CheckOutcome {
	usable, total := s.Usable(), len(s.Members)
	wanted := b.Links
	if wanted == 0 {
		wanted = max(total, 1)
	}
	what := fmt.Sprintf("%d of %d links usable", usable, total)
	switch health := s.Health(1); {
	case s.Exists && s.Kind != "bond" && s.Kind != "team":
		return CheckOutcome{Text: "it is not a bond"}
	case health.Unfit:
		return CheckOutcome{Text: health.Reason}
	case usable < wanted && b.Links > 0:
		return CheckOutcome{Text: fmt.Sprintf("%s, fewer than %d", what, wanted)}
	}
	return CheckOutcome{OK: usable >= wanted, Text: what}
}

// LinkProblem returns the reason why a node cannot use an interface, or "".
func LinkProblem(links map[string]vip.Interface, name string) string {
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
