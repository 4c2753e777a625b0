package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"vipd/cluster/spec"
	"vipd/cmd/vipd/nodefile"
)

const referenceFile = "../../docs/reference.md"

// The reference must match the code. To update it, run: go test ./cmd/vipctl -run Reference -update
func TestReferenceIsCurrent(t *testing.T) {
	text := referenceText()
	if *update {
		if err := os.WriteFile(referenceFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	written, err := os.ReadFile(referenceFile)
	if err != nil {
		t.Fatal(err)
	}
	if string(written) != text {
		t.Errorf("%s is out of date; run: go test ./cmd/vipctl -run Reference -update", referenceFile)
	}
}

// The help of apply must explain every key of a specification.
func TestHelpExplainsEveryKey(t *testing.T) {
	help := new(ctl).applyCommand().Long
	spec.Schema().Keys("", func(path string, _ *spec.JSONSchema) {
		name := path[strings.LastIndexAny(path, ".]")+1:]
		if !regexp.MustCompile(`\b` + name + `\b`).MatchString(help) {
			t.Errorf("vipctl apply --help does not mention %s", path)
		}
	})
}

func referenceText() string {
	var b strings.Builder
	b.WriteString("# Configuration reference\n\n" +
		"This page is generated from the code. " +
		"`vipctl schema node` and `vipctl schema spec` print JSON Schemas for editors.\n\n")
	b.WriteString("## The node file\n\n" +
		"Each host has its own `/etc/vipd/vipd.yaml`. " +
		"Validate it with `vipd --check`, and apply changes with `vipctl reload`.\n\n")
	keyTable(&b, nodefile.Schema())
	b.WriteString("\n`vipd --print-reference` prints this annotated example:\n\n")
	b.WriteString("```yaml\n" + nodefile.Reference() + "```\n\n")
	b.WriteString("## The specification\n\n" +
		"The cluster has a single specification. " +
		"Check it with `vipctl validate`, set it with `vipctl apply`, and print it with `vipctl get`.\n\n")
	keyTable(&b, spec.Schema())
	b.WriteString("\n`vipctl apply --help` explains each key:\n\n```text\n" + new(ctl).applyCommand().Long + "\n```\n")
	return b.String()
}

func keyTable(b *strings.Builder, s *spec.JSONSchema) {
	b.WriteString("| Key | Type | Default |\n|---|---|---|\n")
	s.Keys("", func(path string, s *spec.JSONSchema) {
		value := ""
		if s.Default != nil {
			value = strings.ReplaceAll(fmt.Sprintf("`%v`", s.Default), " ", ", ")
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", path, typeText(s), value)
	})
}

// typeText describes the type of a value in a few words.
func typeText(s *spec.JSONSchema) string {
	names := map[string]string{
		"string": "string", "integer": "integer", "boolean": "true, false", "array": "list", "object": "mapping",
	}
	switch kind := s.Type.(type) {
	case []string:
		if s.Description != "" {
			return "duration, " + s.Description
		}
		return "duration"
	case string:
		if len(s.Enum) > 0 {
			return strings.Trim(strings.ReplaceAll(fmt.Sprint(s.Enum), " ", ", "), "[]")
		}
		if s.Minimum != nil {
			return fmt.Sprintf("%s, %d to %d", names[kind], s.Minimum, s.Maximum)
		}
		if each, ok := s.Additional.(*spec.JSONSchema); ok {
			return "mapping to " + typeText(each)
		}
		if s.Items != nil {
			return "list of " + typeText(s.Items)
		}
		return names[kind]
	default:
		return "string or mapping"
	}
}
