package spec

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// bounded is a specification that uses every key with a bound.
const bounded = `
checks:
- {name: c0, http: {url: "http://h/", status: 200}, interval: 1s, timeout: 1s, rise: 1, fall: 1, init_fail: true, reverse: true}
- {name: c1, process: {name: a, quorum: 1, quorum_max: 70000}}
- {name: c8, unit: a}
- {name: c2, interface: eth0}
- {name: c3, ping: {address: 10.0.0.9, interface: eth0, count: 20, answers: 1}}
- {name: c4, arp: {address: 10.0.0.9, interface: eth0}}
- {name: c5, bond: {name: bond0, links: 1}}
- {name: c7, dns: {name: example.org, server: 127.0.0.1, type: A}, about: service, start_period: 1s}
- {name: c6, file: /f, weight: 1, about: role}
groups:
- name: web
  interface: eth0
  addresses: [{address: 10.0.0.1/24, interface: eth0, preferred_lft: forever}]
  priority: 100
  priorities: {n1: 100}
  preempt: true
  preempt_delay: 1s
  link_weight: 1
  on_quorum_loss: release
  on_shared_failure: keep
  guard: all
  service: a
  failback: auto
  together: a
  apart: {set: b}
  nodes: [n1]
  balance: true
  damping: 1m
  checks: [{name: c6, weight: 1}]
  notify: {any: /n, timeout: 1s}
  attach: {path: /a, timeout: 1s}
  prepare: {path: /p, timeout: 1s}
  release: {path: /r, timeout: 1s}
  vrrp: {virtual_router_id: 51, version: 3, advert_int: 1s, priority: 100, virtual_mac: true, virtual_mac_name: v0, unicast_peers: [10.0.0.9], min_ttl: 255}
`

// The schema and Parse agree on both sides of every bound, so an editor flags exactly what Parse rejects.
func TestSchemaMatchesRules(t *testing.T) {
	Schema().Keys("", func(path string, s *JSONSchema) {
		if each, ok := s.Additional.(*JSONSchema); ok && each.Minimum != nil {
			path = path + ".n1"
			s = each
		}
		if s.Minimum != nil {
			accepted(t, path, s.Minimum, true)
			accepted(t, path, s.Maximum, true)
			accepted(t, path, s.Minimum.(int)-1, false)
			accepted(t, path, s.Maximum.(int)+1, false)
		}
		for _, one := range s.Enum {
			accepted(t, path, one, true)
			accepted(t, path, fmt.Sprint(one)+"0", false)
		}
		if least, most, ok := strings.Cut(s.Description, " to "); ok {
			accepted(t, path, least, true)
			accepted(t, path, most, true)
			accepted(t, path, "-1ns", false)
			accepted(t, path, "1001h", false)
		}
		if s.Items != nil && s.Items.Pattern != "" {
			path = path + "[]"
			s = s.Items
		}
		if s.Pattern != "" {
			for _, name := range []string{
				"a", "eth0.1", "a/b", "a b", strings.Repeat("x", 15), strings.Repeat("x", 16), strings.Repeat("x", 63),
				strings.Repeat("x", 64),
			} {
				accepted(t, path, name,
					regexp.MustCompile(s.Pattern).MatchString(name) && (s.MaxLength == 0 || len(name) <= s.MaxLength))
			}
		}
	})
}

// accepted checks whether Parse accepts a value at a path. Problems with other keys are ignored.
func accepted(t *testing.T, path string, value any, want bool) {
	t.Helper()
	var document any
	if err := yaml.Unmarshal([]byte(bounded), &document); err != nil {
		t.Fatal(err)
	}
	at, ok := put(document, strings.Split(strings.ReplaceAll(path, "[]", ".[]"), "."), value)
	if !ok {
		t.Fatalf("%s has a bound, but is missing from the example", path)
	}
	text, err := yaml.Marshal(document)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Parse("f", text)
	if refused := err != nil && strings.Contains(err.Error(), ": "+at[1:]+": "); refused == want {
		t.Errorf("%s: %v: %v", at, value, err)
	}
}

// put sets the first value that matches path, and returns its key.
func put(in any, path []string, value any) (at string, ok bool) {
	switch in := in.(type) {
	case []any:
		for i := range in {
			if len(path) == 1 {
				in[i] = value
				return fmt.Sprintf("[%d]", i), true
			}
			if at, ok := put(in[i], path[1:], value); ok {
				return fmt.Sprintf("[%d]%s", i, at), true
			}
		}
	case map[string]any:
		key := path[0]
		if _, there := in[key]; !there {
			return "", false
		}
		if len(path) == 1 {
			in[key] = value
			return "." + key, true
		}
		at, ok := put(in[key], path[1:], value)
		return "." + key + at, ok
	}
	return "", false
}

// The reference is a valid specification, except for one key that requires VRRP version 3.
func TestReferenceIsValid(t *testing.T) {
	var text strings.Builder
	for line := range strings.Lines(Reference) {
		if !strings.Contains(line, "v3_checksum_as_v2:") {
			text.WriteString(line)
		}
	}
	if _, err := Parse("reference.yaml", []byte(text.String())); err != nil {
		t.Error(err)
	}
}
