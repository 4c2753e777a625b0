package migrate

import "vipd/cluster/core/state"

// addDefaults fills in the keys that 8ae3155 did not have, as parsing the operator's file would today.
func addDefaults(check *state.Check) {
	switch {
	case check.About != "":
	case check.Ping != nil || check.ARP != nil:
		check.About = state.AboutOutside
	default:
		check.About = state.AboutHost
	}
}
