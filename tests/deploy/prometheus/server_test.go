//go:build deploy

package prometheus

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// server is a Prometheus process.
type server struct{ address string }

// startPrometheus runs the shipped configuration and rules, with other targets and shorter intervals.
func startPrometheus(t *testing.T, c *testcluster.Cluster) *server {
	var targets []string
	for _, n := range c.Nodes {
		targets = append(targets, "'"+n.HTTP+"'")
	}
	config := regexp.MustCompile(`targets: \[.*\]`).ReplaceAllString(read(t, "deploy/monitoring/prometheus.yml"), "targets: ["+strings.Join(targets, ", ")+"]")
	dir, s := t.TempDir(), &server{testcluster.FreeAddress(t)}
	for name, text := range map[string]string{"prometheus.yml": strings.ReplaceAll(config, "15s", "5s"), "alerts.yml": read(t, "deploy/monitoring/alerts.yml")} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+s.address)
	cmd.Dir, cmd.Stderr = dir, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("Prometheus ended with %v:\n%s", err, &log)
		}
	})
	return s
}

// get reads the data of a response of the HTTP API.
func (s *server) get(path string, values url.Values, data any) error {
	resp, err := (&http.Client{Timeout: time.Minute}).Get("http://" + s.address + "/api/v1/" + path + "?" + values.Encode())
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s (%v)", resp.Status, body.Error, err)
	}
	return nil
}

type sample struct {
	Metric map[string]string
	Value  [2]any
}

// await returns the result of a query as soon as it has a number.
func (s *server) await(t *testing.T, within time.Duration, expr string) []sample {
	t.Helper()
	var data struct{ Result []sample }
	poll.Until(t, within, expr, func() error {
		data.Result = nil
		err := s.get("query", url.Values{"query": {expr}}, &data)
		if !slices.ContainsFunc(data.Result, func(x sample) bool { return x.Value[1] != "NaN" }) {
			return fmt.Errorf("no data: %v, %v", data.Result, err)
		}
		return nil
	})
	return data.Result
}

// requireHealthyRules fails if a rule could not be evaluated.
func (s *server) requireHealthyRules(t *testing.T) {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	if err := s.get("rules", nil, &data); err != nil || len(data.Groups) != 1 || len(data.Groups[0].Rules) != len(rules(t)) {
		t.Fatalf("the rules are %+v, %v", data, err)
	}
	for _, r := range data.Groups[0].Rules {
		if r.Health != "ok" {
			t.Errorf("%s is %s: %s", r.Name, r.Health, r.LastError)
		}
	}
}
