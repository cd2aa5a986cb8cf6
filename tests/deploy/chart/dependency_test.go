//go:build deploy

package chart

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func contains(t *testing.T, manifest string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(manifest, want) {
			t.Errorf("the manifest lacks %q", want)
		}
	}
}

func TestAsDependency(t *testing.T) {
	dir := t.TempDir()
	run(t, exec.Command("helm", "package", chart, "--version", "1.2.3", "--app-version", "1.2.3", "--destination", dir+"/charts")) // as a release does
	check(t, os.WriteFile(dir+"/Chart.yaml", []byte(`{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [
  {name: chronik, version: 1.2.3, alias: events, condition: events.enabled}, {name: chronik, version: 1.2.3, alias: logs}]}`), 0o644))
	shop := func(set string) *exec.Cmd {
		return exec.Command("helm", "template", "shop", dir, "--set", "global.region=a,events.insecure=true,logs.insecure=true,"+set)
	}
	contains(t, run(t, shop("events.enabled=false")), "serviceName: shop-chronik-nodes", `"ghcr.io/chronik-io/chronik:1.2.3"`)
	contains(t, run(t, shop("logs.nameOverride=logs")), "serviceName: shop-chronik-nodes", "serviceName: shop-logs-nodes", "app.kubernetes.io/name: logs")
	refused(t, shop("logs.fullnameOverride=logs"), "its own nameOverride")
	refused(t, shop("logs.nameOverride=logs,logs.enabled=false"), "condition: logs.enabled")
}

func TestOpenShiftAssignsTheIDs(t *testing.T) {
	for set, want := range map[string]int{"openshift=auto": 0, "openshift=false": 3, "podSecurityContext.runAsUser=1000680000": 1} {
		cmd := helm("template", "insecure=true,"+set, "")
		cmd.Args = append(cmd.Args, "--api-versions", "security.openshift.io/v1")
		if got := strings.Count(run(t, cmd), ": 1000"); got != want {
			t.Errorf("%s: %d ids, want %d", set, got, want)
		}
	}
	contains(t, run(t, helm("template", "insecure=true", "")), "runAsUser: 1000", "runAsGroup: 1000", "fsGroup: 1000")
}

func TestExtraObjects(t *testing.T) {
	contains(t, run(t, helm("template", "insecure=true", `
extraObjects:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ include "chronik.name" . }}-map'}}
  - "{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }}-text}}"
`)), "release-name-chronik-map", "release-name-text")
}
