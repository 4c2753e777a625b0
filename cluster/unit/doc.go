// Package unit lets a systemd unit run only while this host has the lease of the unit's group.
//
//	the daemon                    /run/vipd/units/NAME          vipd-lease@NAME.service         NAME
//	postpones it with each   -->  the permit: a deadline  <--   the keeper: sleeps until   -->  has a drop-in, and cannot start
//	renewal of the lease          and the addresses             then, and kills the unit        unless the keeper runs
//
// The keeper is a unit of its own, so it works while the daemon hangs, is dead or restarts. It kills through cgroup.kill, which
// waits neither for systemd nor for a new process. It holds a lock on the permit until it has done so, which is how the daemon knows
// that it may give the addresses back.
//
// The drop-in is in /etc, so it applies at boot before anything of vipd has run, and whatever has happened to the node file.
package unit
