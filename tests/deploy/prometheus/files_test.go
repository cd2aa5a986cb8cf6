// Package prometheus tests the files of deploy/monitoring: against the manual in make test, and with a real Prometheus through run.sh.
package prometheus

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/chronik-io/chronik/internal/tools/selfcheck"
)

const root = "../../.."

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func readYAML(t *testing.T, path string, into any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(read(t, path)), into); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

// matches returns the first group of each match.
func matches(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

type rule struct {
	Alert, Record, Expr string
	Labels, Annotations map[string]string
}

func rules(t *testing.T) (all []rule) {
	var file struct{ Groups []struct{ Rules []rule } }
	readYAML(t, "deploy/monitoring/alerts.yml", &file)
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	if len(all) == 0 {
		t.Fatal("there are no rules")
	}
	return all
}

func alerts(t *testing.T) []rule {
	return slices.DeleteFunc(rules(t), func(r rule) bool { return r.Alert == "" })
}

type dashboard struct {
	Templating struct {
		List []struct{ Name, Type, Query string }
	}
	Panels []struct {
		ID          int
		Type, Title string
		Datasource  struct{ UID string }
		Targets     []struct{ Expr string }
	}
}

func readDashboard(t *testing.T) (d dashboard) {
	if err := json.Unmarshal([]byte(read(t, "deploy/monitoring/dashboard.json")), &d); err != nil || len(d.Panels) == 0 {
		t.Fatalf("the dashboard has %d panels: %v", len(d.Panels), err)
	}
	return d
}

// metricsIn returns the names of the metrics in an expression, and of the recorded series.
func metricsIn(expr string) []string {
	return slices.DeleteFunc(matches(`\b((?:chronik|process)_[a-z_:]+)`, expr), func(name string) bool { return name == "chronik_cluster" })
}

// codesIn returns the codes of findings that an expression selects.
func codesIn(expr string) []string {
	return strings.FieldsFunc(strings.Join(matches(`code=~?"([^"]+)"`, expr), "|"), func(r rune) bool { return r == '|' })
}

func TestEachAlertLinksToItsSection(t *testing.T) {
	const page = "docs/reference/alerts.md"
	sections := matches(`(?m)^### (.+)$`, read(t, page))
	var names []string
	for _, a := range alerts(t) {
		names = append(names, a.Alert)
		severity := a.Labels["severity"]
		if !slices.Contains([]string{"critical", "warning", "info"}, severity) || a.Annotations["summary"] == "" {
			t.Errorf("%s lacks a severity or a summary", a.Alert)
		}
		if want := page + "#" + strings.ToLower(a.Alert); a.Annotations["runbook_url"] != want {
			t.Errorf("%s does not link to %s", a.Alert, want)
		}
		if !strings.Contains(strings.ToLower(read(t, page)), strings.ToLower("### "+a.Alert+"\n\n"+severity)) {
			t.Errorf("%s has no section %s that begins with %s", page, a.Alert, severity)
		}
	}
	if !slices.Equal(sections, names) {
		t.Errorf("%s has the sections %v, and the alerts are %v", page, sections, names)
	}
}

func TestRulesAndDashboardUseMetricsThatExist(t *testing.T) {
	known := matches("`(chronik_[a-z_]+)[`{]", read(t, "docs/reference/metrics.md"))
	check := func(user, expr string) {
		for _, name := range metricsIn(expr) {
			if !strings.HasPrefix(name, "process_") && !slices.Contains(known, strings.TrimSuffix(name, "_bucket")) {
				t.Errorf("%s uses %s, which is neither in docs/reference/metrics.md nor recorded before", user, name)
			}
		}
	}
	for _, p := range readDashboard(t).Panels {
		for _, q := range p.Targets {
			check(p.Title, q.Expr)
		}
	}
	for _, r := range rules(t) {
		check(r.Alert+r.Record, r.Expr)
		known = append(known, r.Record)
	}
}

func TestEachFindingHasAnAlert(t *testing.T) {
	fires := map[string]bool{}
	for _, a := range alerts(t) {
		condition, _, _ := strings.Cut(a.Expr, "unless")
		for _, code := range codesIn(condition) {
			fires[code] = true
		}
	}
	var judged []string
	for _, code := range selfcheck.Codes {
		if judged = append(judged, string(code)); !fires[string(code)] {
			t.Errorf("no alert fires for %s", code)
		}
	}
	for _, code := range codesIn(read(t, "deploy/monitoring/alerts.yml")) {
		if !slices.Contains(judged, code) {
			t.Errorf("the rules select %s, which no node reports", code)
		}
	}
}

// Each check in alerts_test.yml lists all alerts that fire, so one that lists none shows that the alert of its test does not.
func TestEachAlertIsTestedFiringAndNotFiring(t *testing.T) {
	var file struct {
		Tests []struct {
			Name   string
			Checks []struct {
				Samples []struct{ Labels string } `yaml:"exp_samples"`
			} `yaml:"promql_expr_test"`
		}
	}
	readYAML(t, "tests/deploy/prometheus/alerts_test.yml", &file)
	firing, quiet := map[string]bool{}, map[string]bool{}
	for _, test := range file.Tests {
		for _, c := range test.Checks {
			quiet[test.Name] = quiet[test.Name] || len(c.Samples) == 0
			firing[test.Name] = firing[test.Name] || len(c.Samples) == 1 && strings.Contains(c.Samples[0].Labels, `alertname="`+test.Name+`"`)
		}
	}
	for _, a := range alerts(t) {
		if !firing[a.Alert] || !quiet[a.Alert] {
			t.Errorf("alerts_test.yml needs a test named %s in which it fires (%t) and does not fire (%t)", a.Alert, firing[a.Alert], quiet[a.Alert])
		}
	}
}

func TestPanelsShowOneClusterOfTheChosenDataSource(t *testing.T) {
	ids := map[int]bool{}
	for _, p := range readDashboard(t).Panels {
		if ids[p.ID] || p.Type != "row" && (p.Datasource.UID != "${datasource}" || len(p.Targets) == 0) {
			t.Errorf("%s repeats an id, or lacks the data source or a query", p.Title)
		}
		ids[p.ID] = true
		for _, q := range p.Targets {
			if len(metricsIn(q.Expr)) != strings.Count(q.Expr, `{chronik_cluster="$cluster"`) {
				t.Errorf("%s mixes clusters: %s", p.Title, q.Expr)
			}
		}
	}
}
