package main

import (
	"maps"
	"os"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cmd/vipctl/importer"
	"vipd/e2e/frozen"
)

func TestCommandsOfFormerReleases(t *testing.T) {
	frozen.Names(t, "commands.txt", frozen.Commands(new(ctl).root()))
}

// These are the results that `-o json` prints, except those which TestMessagesOfFormerReleases in cluster/wiring has.
func TestJSONOfFormerReleases(t *testing.T) {
	var now []string
	for command, result := range map[string]any{
		"apply":           api.ApplyResult{},
		"backup":          backupResult{},
		"bond plan":       api.BondPlan{},
		"doctor":          diagnosis{},
		"drill":           api.DrillResult{},
		"drill --dry-run": api.DrillPlan{},
		"evict":           api.EvictResult{},
		"import":          importer.Result{},
		"join":            api.MemberResult{},
		"pause":           api.PauseResult{},
		"profile":         state.Profile{},
		"recover":         api.RecoverResult{},
		"reload":          api.Reloaded{},
		"restart-hold":    api.RestartHoldResult{},
		"restore":         api.RestoreResult{},
		"secret rotate":   api.SecretResult{},
		"secret status":   api.SecretStatus{},
		"token":           api.TokenText{},
		"validate":        validation{},
		"version":         versions{},
		"witness":         invitation{},
	} {
		now = append(now, frozen.Fields(command, result)...)
	}
	// A list of conditions encodes itself, with further fields.
	conditions := condition.List{condition.OfNode(condition.NodeFailed, "a", "")}
	now = append(now, frozen.Keys(t, frozen.JSON(t, map[string]any{"conditions": conditions}))...)
	frozen.Names(t, "json.txt", now)
}

func TestConditionsOfFormerReleases(t *testing.T) {
	var codes []string
	for _, definition := range condition.Definitions() {
		codes = append(codes, string(definition.Code))
	}
	frozen.Names(t, "conditions.txt", codes)
}

func TestAnsibleVariablesOfFormerReleases(t *testing.T) {
	text, err := os.ReadFile("../../packaging/ansible/roles/vipd/defaults/main.yml")
	frozen.Must(t, err)
	var defaults map[string]any
	frozen.Must(t, yaml.Unmarshal(text, &defaults))
	frozen.Names(t, "ansible.txt", slices.Collect(maps.Keys(defaults)))
}
