package systemd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// A remedyCase has the commands that cause a condition, and those that carry out its remedy.
type remedyCase struct {
	code   condition.Code
	at     int // the index of the host that reports it
	cause  []step
	remedy []step
}

// A step is a shell command, which reads the output of the step before it. In a remedy, the text in backquotes and the comment
// are quotations. The test fails if doctor does not print them, because the command may then be outdated.
type step struct {
	hosts   []int // none for the client
	command string
}

func onHost1(command string) step    { return step{[]int{0}, command} }
func onHost2(command string) step    { return step{[]int{1}, command} }
func onHost3(command string) step    { return step{[]int{2}, command} }
func onStandbys(command string) step { return step{[]int{1, 2}, command} }
func onAll(command string) step      { return step{[]int{0, 1, 2}, command} }
func onClient(command string) step   { return step{nil, command} }

var quotation = regexp.MustCompile("`([^`]+)`| # (.*)")

// shorthands are the shell functions of the steps.
const shorthands = `
# web applies the only group, with some keys and checks. The hosts are preferred in their order.
web() {
	[[ $1 = nodes:* ]] && priorities= || priorities="host1: 150, host2: 120"
	echo "{groups: [{name: web, interface: ${on-eth0}, addresses: [${ip-192.168.1.100/24}], priorities: {$priorities}, $1}], checks: [$2]}" |
		vipctl apply --force --prune -f -
}
drop() { set -- "$1" "$2" "${3-input}"; nft "table $1 f { chain ${3%% *} { type filter hook $3 priority 0; $2 drop; }; }"; }
pass() { for family in arp inet netdev; do nft "table $family f; delete table $family f"; done; }
program() { install -D /dev/stdin /etc/vipd/scripts/s <<<"#!/bin/sh"$'\n'"$1"; }
held() { until vipctl status -o json | grep -q "\"holder\": *\"$1\""; do sleep .1; done; }
configure() { echo "$1" >` + nodeFile + `; systemctl restart vipd; }
`

func TestEveryRemedyIsFollowed(t *testing.T) {
	followed := map[condition.Code]bool{}
	for _, c := range slices.Concat(bootstrapCases, slices.Concat(sequences...)) {
		followed[c.code] = true
	}
	for _, d := range condition.Definitions() {
		if test, isElsewhere := followedElsewhere[d.Code]; isElsewhere == followed[d.Code] {
			t.Errorf("%s: has a case = %v, followed by %q; want one of the two", d.Code, followed[d.Code], test)
		}
	}
}

// Each remedy ends its condition, and the cluster is healthy again after each sequence of cases.
func TestLongConditionRemedies(t *testing.T) {
	s := newScenario(t, debian, builtPackage(t))
	s.each((*host).boot)
	s.each(func(h *host) { h.run("nft flush ruleset; apt install ./vipd_*.deb && systemctl start vipd") })
	s.runCases(bootstrapCases)
	for _, sequence := range sequences {
		s.part(string(sequence[0].code), func() { s.runCases(sequence) })
	}
}

func (s *scenario) runCases(sequence []remedyCase) {
	s.Helper()
	for _, c := range sequence {
		s.perform(c.cause...)
		s.follow(c)
	}
	s.perform(onAll("pass"), onHost1("until web; do sleep .2; done; vipctl move web --auto"))
	s.perform(onHost1("vipctl status --wait --timeout 90s; vipctl move web host1; vipctl move web --auto"), onAll("vipctl status --wait"))
}

func (s *scenario) follow(c remedyCase) {
	s.Helper()
	h := s.hosts[c.at]
	var remedy string
	h.Await("doctor reports "+string(c.code), func(context.Context) error {
		all := h.conditions()
		if found := all.WithCode(c.code); len(found) > 0 {
			remedy = found[0].Message() + "\n" + found[0].Remedy()
			return nil
		}
		return fmt.Errorf("conditions = %q", all)
	})
	for _, step := range c.remedy {
		for _, quoted := range quotation.FindAllStringSubmatch(step.command, -1) {
			if text := quoted[1] + quoted[2]; !strings.Contains(remedy, text) {
				s.Fatalf("the remedy of %s does not say %q: %s", c.code, text, remedy)
			}
		}
	}
	s.perform(c.remedy...)
	h.Await("the end of "+string(c.code), func(context.Context) error {
		if left := h.conditions().WithCode(c.code); len(left) > 0 {
			return fmt.Errorf("conditions = %q", left)
		}
		return nil
	})
}

// conditions returns those of the host's status, which doctor prints with their remedies.
func (h *host) conditions() condition.List {
	h.Helper()
	var status api.Status
	if out := h.run("vipctl status -o json || true"); out != "" { // The daemon may be starting.
		h.Must(json.Unmarshal([]byte(out), &status))
	}
	return status.Conditions.Unfolded()
}

func (s *scenario) perform(steps ...step) {
	s.Helper()
	var output string
	for _, step := range steps {
		input, command := output, interactiveShell+shorthands+strings.ReplaceAll(step.command, "`", "")
		for _, i := range step.hosts {
			out, err := s.hosts[i].try(s.Wait(), command, input)
			if output = out; err != nil {
				s.Fatalf("%s: %s: %v", s.hosts[i], step.command, err)
			}
		}
		if step.hosts == nil {
			var problem bytes.Buffer
			cmd := s.Lab.Client.Command(s.Wait(), "bash", "-c", command)
			cmd.Stderr = &problem
			if err := cmd.Run(); err != nil {
				s.Fatalf("client: %s: %v: %s", step.command, err, &problem)
			}
		}
	}
}
