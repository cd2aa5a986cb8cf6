package promises

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	routes = []string{"/healthz", "/readyz", "/syncz", "/metrics", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/symbol", "/debug/pprof/heap",
		"/debug/pprof/goroutine", "/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=0.01"}
	metricLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

func (s *script) recordRoutes() {
	for _, route := range routes {
		status, _, err := s.Nodes[0].Get(route)
		s.check(err)
		s.add("routes", "GET %s: %d", route, status)
	}
}

// recordMetrics waits for the awaited metrics, and records those whose names match a pattern.
func (s *script) recordMetrics(pattern string, awaited ...string) {
	var body string
	s.eventually(func() (err error) {
		_, body, err = s.Nodes[0].Get("/metrics")
		for _, name := range awaited {
			if err == nil && !strings.Contains(body, "# TYPE "+name+" ") {
				err = fmt.Errorf("there is no metric %s", name)
			}
		}
		return err
	})
	wanted := regexp.MustCompile(`^(# TYPE )?` + pattern)
	for _, line := range lines(body) {
		if !wanted.MatchString(line) || strings.Contains(line, "process_network_") { // not every kernel has these
			continue
		}
		if f := strings.Fields(line); strings.HasPrefix(line, "# TYPE ") {
			s.add("metrics", "%s: %s", f[2], f[3])
		} else if name, labels, ok := strings.Cut(line, "{"); ok && line[0] != '#' {
			for _, m := range metricLabel.FindAllStringSubmatch(labels, -1) {
				s.add("metrics", "%s: label %s", name, m[1])
				if m[1] == "request" || m[1] == "log" || m[1] == "le" { // the values of the others depend on the traffic or the build
					s.add("metrics", "%s: label %s", name, m[0])
				}
			}
		}
	}
}

// recordAPIs records Kafka's APIs as any client sees them, and Chronik's own as its tools do.
func (s *script) recordAPIs() {
	for software, own := range map[string]bool{"promises": false, "chronikctl": true} {
		request := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"}
		for _, api := range s.ask(s.Nodes[0].Kafka, request).(*kmsg.ApiVersionsResponse).ApiKeys {
			for v := api.MinVersion; v <= api.MaxVersion && own == (api.ApiKey >= 20000); v++ {
				s.add("apis", "key %05d version %02d", api.ApiKey, v)
			}
		}
	}
}
