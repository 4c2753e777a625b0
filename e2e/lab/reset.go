package lab

import "fmt"

// ResetNetwork returns the host's network to its power-on state: interfaces are down, and addresses, nftables rules and
// sysctls are gone. It kills the host's processes and repairs its cables.
func (h *Host) ResetNetwork() error {
	ports := append([]*Port{h.Port}, h.ExtraPorts...)
	if h.Second != nil {
		ports = append(ports, h.Second)
	}
	for _, p := range ports {
		if err := p.Repair(); err != nil {
			return err
		}
		// The kernel frees a namespace asynchronously, so delete the veth pairs now to release their names.
		if err := h.lab.Switch.nl.LinkDel(p.link); err != nil {
			return fmt.Errorf("unplug %s: %w", p, err)
		}
	}
	if err := h.Namespace.remove(); err != nil {
		return err
	}
	ns, err := newNamespace(h.Namespace.Name, nil)
	if err != nil {
		return err
	}
	h.Namespace = ns
	for _, p := range ports {
		if err := p.plug(h, p.String()); err != nil {
			return fmt.Errorf("plug %s: %w", p, err)
		}
	}
	h.lab.mu.Lock()
	defer h.lab.mu.Unlock()
	return h.lab.applyFilter() // The filter refers to the ports by interface index, which has changed.
}
