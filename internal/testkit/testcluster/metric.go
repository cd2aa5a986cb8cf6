package testcluster

import (
	"fmt"
	"strconv"
	"strings"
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
