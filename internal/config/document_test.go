package config

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// docs/reference/settings.md must list every key and setting of the tables with its default.
func TestDocumentHasEverySetting(t *testing.T) {
	b, err := os.ReadFile("../../docs/reference/settings.md")
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	row := func(cells ...string) {
		t.Helper()
		if want := "\n| " + strings.Join(cells, " | ") + " |"; !strings.Contains(text, want) {
			t.Errorf("docs/reference/settings.md has no row beginning with%s", want)
		}
	}
	code := func(s string) string {
		if s == "" {
			return "empty"
		}
		return "`" + s + "`"
	}
	for _, k := range keys {
		flag := "—"
		if k.flag != "" {
			flag = code("--" + k.flag)
		}
		row(code(k.name), code(fmt.Sprint(k.fallback)), flag, code(envName(k.name)), k.doc)
	}
	limits, err := os.ReadFile("../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	if b := fmt.Sprintf("%d,%03d,%03d", LargestBatch/1_000_000, LargestBatch/1000%1000, LargestBatch%1000); !strings.Contains(string(limits), "| "+b+" bytes") {
		t.Errorf("docs/reference/limits.md does not name the largest batch, %s bytes", b)
	}
	for _, k := range peerKeys {
		if !strings.Contains(text, "`peers."+k+"`") {
			t.Errorf("docs/reference/settings.md does not name peers.%s", k)
		}
	}
	value := func(v *string) string {
		if v == nil {
			return "null"
		}
		return code(*v)
	}
	ofTopics := map[string]bool{}
	for _, s := range TopicSettings() {
		var synonyms []string
		for _, n := range s.Synonyms {
			ofTopics[n.Name] = true
			synonyms = append(synonyms, code(n.Name))
		}
		if synonyms == nil {
			synonyms = []string{"—"}
		}
		row(code(s.Name), value(s.Default), strings.Join(synonyms, ", "), s.Doc)
	}
	for _, s := range GroupSettings() {
		switch limits, bounded := limitNames[s.Name]; {
		case bounded:
			ofTopics[groupPrefix+s.Name], ofTopics[limits[0]], ofTopics[limits[1]] = true, true, true
			row(code(s.Name), value(s.Default), value(BrokerSetting(limits[0]).Default), value(BrokerSetting(limits[1]).Default), s.Doc)
		case s.NoEffect == "":
			row(code(s.Name), value(s.Default), "—", "—", s.Doc)
		}
	}
	for _, s := range UnsupportedSettings() { // in a row with the reason, by name or pattern
		before, _, found := strings.Cut(text, " | "+s.NoEffect+" |")
		patterns := strings.Split(before[strings.LastIndex(before, "\n"):], "`")
		if !found || !slices.ContainsFunc(patterns, func(p string) bool { ok, _ := path.Match(p, s.Name); return ok }) {
			t.Errorf("docs/reference/settings.md has no row for %s with: %s", s.Name, s.NoEffect)
		}
	}
	for _, s := range BrokerSettings() {
		changes := "restart"
		if !s.ReadOnly {
			changes = "at once"
		}
		switch {
		case ofTopics[s.Name]: // beside the topic's or group's setting
		case s.Derived:
			row(code(s.Name), value(s.Default), s.Doc)
		default:
			row(code(s.Name), value(s.Default), changes, s.Doc)
		}
	}
}
