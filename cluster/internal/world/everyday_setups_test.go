package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/state"
)

// everydaySetup is a cluster that people run.
type everydaySetup struct {
	name string
	Setup
	profile *state.Profile // nil for the default
}

// damping is shorter than the default, so that the trials need not wait a minute for a recovery. It outlasts a single event.
const damping = 20 * time.Second

var everydaySetups = []everydaySetup{
	{name: "witness", Setup: withWitness(serviceNetwork, web("checks: [http]"))},
	{name: "far witness", Setup: Setup{
		Hosts: 3, Witness: true, WitnessRoundTrip: 100 * time.Millisecond, Network: serviceNetwork, Spec: specOf(web("checks: [http]")),
	}},
	{name: "three hosts", Setup: Setup{
		Hosts: 3, Network: serviceNetwork, Spec: specOf(group(1, "checks: [http]"), group(2), group(3, "priorities: {c: 150}")),
	}},
	{name: "learner", Setup: Setup{Hosts: 6, Network: serviceNetwork, Spec: specOf(web("checks: [http]"), group(2))}},
	{name: "pair", Setup: Setup{Hosts: 2, Network: serviceNetwork, Spec: specOf(web("checks: [http]", fallsBack))}},
	{name: "pair with a link", Setup: Setup{Hosts: 2, Spec: specOf(web("checks: [http]", fallsBack))}},
	{name: "management network", Setup: withWitness(managementNetwork, web("checks: [http]"))},
	{name: "two links", Setup: linked(withWitness(serviceNetwork, web("checks: [http]")), serviceNetwork, managementNetwork)},
	{name: "two links, the cable first", Setup: linked(withWitness(serviceNetwork, web("checks: [http]")), managementNetwork, serviceNetwork)},
	{name: "pair with two links", Setup: linked(
		Setup{Hosts: 2, Network: serviceNetwork, Spec: specOf(web("checks: [http]", fallsBack))}, serviceNetwork, managementNetwork)},
	{name: "two networks", Setup: withWitness(serviceNetwork, web(), outer("priorities: {a: 150}"))},
	{name: "router", Setup: withWitness(managementNetwork, router()...)},
	{name: "router pair", Setup: Setup{Hosts: 2, Spec: specOf(router(fallsBack)...)}},
	{name: "router pair without a link", Setup: Setup{Hosts: 2, Network: serviceNetwork, Spec: specOf(router(fallsBack)...)}},
	{name: "100 groups", Setup: withWitness(serviceNetwork, manyGroups(100)...)},
	{name: "apart", Setup: Setup{
		Hosts: 3, Network: serviceNetwork, Spec: specOf(group(1, "apart: dns", "checks: [http]"), group(2, "apart: dns", "checks: [http]")),
	}},
	{name: "weighted check", Setup: withWitness(serviceNetwork, web("checks: [{name: http, weight: -60}]"))},
	{name: "service check", Setup: withWitness(serviceNetwork, web("checks: [site]"))},
	{name: "service check in a set", Setup: withWitness(managementNetwork,
		group(1, "priorities: {a: 150}", "together: shop"), group(2, "priorities: {a: 150}", "together: shop", "checks: [second-site]"))},
	{name: "role check", Setup: withWitness(serviceNetwork, group(1, "checks: [primary]"))},
	{name: "outside check", Setup: withWitness(serviceNetwork, web("checks: [gateway]"))},
	{name: "hooks", Setup: withWitness(serviceNetwork, web("checks: [http]", "prepare: /prepare", "release: /release"))},
	{name: "unit", Setup: withWitness(serviceNetwork, web("checks: [site]", "service: web"))},
	{name: "vrrp section", Setup: withWitness(serviceNetwork, web("checks: [http]", "vrrp: {virtual_router_id: 51}"))},
	{name: "vrrp section, wan", Setup: withWitness(serviceNetwork, web("vrrp: {virtual_router_id: 51}")), profile: &state.WAN},
	{name: "vrrp section, short adverts", Setup: withWitness(serviceNetwork,
		web("vrrp: {virtual_router_id: 51, version: 3, advert_int: 200ms}"))},
	{name: "fast", Setup: withWitness(serviceNetwork, web("checks: [http]")), profile: &state.Fast},
	{name: "wan", Setup: withWitness(serviceNetwork, web("checks: [http]")), profile: &state.WAN},
}

// everydayChecks are the checks that the setups can use.
var everydayChecks = []struct{ name, keys string }{
	{localCheck, "http: http://127.0.0.1/"},
	{"site", "http: http://10.0.1.1/, about: service"},
	{"second-site", "http: http://10.0.1.2/, about: service"},
	{"primary", "http: http://127.0.0.1/primary, about: role"},
	{"gateway", `tcp: "10.0.1.254:80", about: outside, fall: 2`},
}

const fallsBack = "on_quorum_loss: vrrp"

// withWitness returns two hosts and a witness whose cluster uses the given network.
func withWitness(network string, groups ...string) Setup {
	return Setup{Hosts: 3, Witness: true, Network: network, Spec: specOf(groups...)}
}

// linked returns a setup whose hosts listen on two networks.
func linked(s Setup, first, second string) Setup {
	s.Links = [2]string{first, second}
	return s
}

// web returns the group g1, which prefers the host a.
func web(keys ...string) string { return group(1, append(keys, "priorities: {a: 150}")...) }

// group returns the group with the given number on the service network.
func group(number int, keys ...string) string {
	return groupOn(number, serviceNetwork, fmt.Sprintf("%s/24", addressOf(number-1)), keys)
}

// outer returns the group g2 on the second network.
func outer(keys ...string) string {
	return groupOn(2, secondNetwork, `10.1.1.2/24, "2001:db8:1::2/64"`, keys)
}

// router returns a set with an IPv4 and an IPv6 address on each of two networks.
func router(keys ...string) []string {
	keys = append(keys, "together: router", "priorities: {a: 150}")
	return []string{groupOn(1, serviceNetwork, `10.0.1.1/24, "2001:db8::1/64"`, keys), outer(keys...)}
}

func manyGroups(count int) (groups []string) {
	for i := range count {
		groups = append(groups, group(i+1))
	}
	return groups
}

func groupOn(number int, network, addresses string, keys []string) string {
	common := fmt.Sprintf("name: g%d, interface: %s, addresses: [%s], damping: %v", number, network, addresses, damping)
	return "- {" + strings.Join(append([]string{common}, keys...), ", ") + "}\n"
}

// specOf returns a specification with the given groups, and the checks that they use.
func specOf(groups ...string) string {
	all := strings.Join(groups, "")
	var checks []string
	for _, c := range everydayChecks {
		if strings.Contains(all, "["+c.name+"]") || strings.Contains(all, "name: "+c.name+",") {
			checks = append(checks, fmt.Sprintf("{name: %s, %s}", c.name, c.keys))
		}
	}
	return "groups:\n" + all + "checks: [" + strings.Join(checks, ", ") + "]\n"
}

// uses reports whether the setup's specification contains a text.
func (s everydaySetup) uses(text string) bool { return strings.Contains(s.Spec, text) }

// networks returns the networks that the cluster or a group uses.
func (s everydaySetup) networks() (used []string) {
	for _, network := range networks {
		if network == s.clusterNetwork() || slices.Contains(s.Links[:], network) || s.uses("interface: "+network) {
			used = append(used, network)
		}
	}
	return used
}
