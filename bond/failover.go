package bond

import (
	"fmt"

	"github.com/vishvananda/netlink/nl"
)

// Failover makes a working member the active one. If the bond has a working primary, the kernel may return to it when
// any link changes next, depending on primary_reselect.
func Failover(bond, member string) error {
	s, err := readStatus(bond)
	if err != nil {
		return err
	}
	if err := activate(s, member); err != nil {
		return fmt.Errorf("make %s the active member of %s: %w", member, bond, err)
	}
	return nil
}

func activate(s Status, member string) error {
	if err := canFailover(s, member); err != nil {
		return err
	}
	index, err := indexOf(member)
	if err != nil {
		return err
	}
	attribute := nl.NewRtAttr(bondActiveMember, nl.Uint32Attr(uint32(index)))
	return setLinkInfo(s.Name, nl.IFLA_INFO_KIND, nl.IFLA_INFO_DATA, attribute)
}

// canFailover returns an error if a member cannot become the active one.
func canFailover(s Status, member string) error {
	if !s.Exists || s.Kind != "bond" {
		return fmt.Errorf("there is no bond %s", s.Name)
	}
	if !hasActiveMember(s.Mode) {
		return fmt.Errorf("mode %s has no active member", s.Mode)
	}
	m := s.member(member)
	if m == nil {
		return fmt.Errorf("%s is not a member", member)
	}
	if !s.usable(*m) {
		return fmt.Errorf("its link is %s", orNone(m.Link))
	}
	return nil
}
