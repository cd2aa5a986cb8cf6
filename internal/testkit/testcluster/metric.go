package testcluster

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// Metric returns the value of a metric without labels.
func (s *Server) Metric(name string) (float64, error) {
	_, body, err := s.Get("/metrics")
	if err != nil {
		return 0, err
	}
	_, rest, found := strings.Cut(body, "\n"+name+" ")
	if !found {
		return 0, fmt.Errorf("the node has no metric %s", name)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(value, 64)
}

// AwaitMetrics waits until one scrape has all lines, and returns it.
func (s *Server) AwaitMetrics(within time.Duration, lines ...string) (body string) {
	s.t.Helper()
	poll.Until(s.t, within, "metrics", func() (err error) {
		_, body, err = s.Get("/metrics")
		for _, line := range lines {
			if err == nil && !strings.Contains(body, "\n"+line+"\n") {
				err = fmt.Errorf("no %s in:\n%s", line, body)
			}
		}
		return err
	})
	return body
}
