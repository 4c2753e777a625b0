// Command bench compares vipd with keepalived. Both run as real processes in identical labs, and a probe on a client
// measures the downtime.
//
// The flag -only selects sections: failover, ipv6, http, addresses, groups, disk, idle, growth and load. A section opens
// a fresh lab for one system, runs a few trials, and moves on to the next system. It repeats this for several rounds, so
// that a temporary disturbance of the machine affects all systems alike.
//
// A trial starts with healthy hosts, one of which holds all addresses. The probe runs from before the fault until after
// the repair, and yields the longest gap between two replies and the duration of any split brain.
//
// keepalived runs with its defaults, distinct priorities, and nopreempt, so that a repaired host does not cause a second
// failover. As its manual advises, addresses beyond the first twenty are in virtual_ipaddress_excluded.
package main
