package testcluster

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of the times in /proc/PID/stat.
const clockTick = 10 * time.Millisecond

// ProcessorTime returns the user and system time of the process since its start.
func (s *Server) ProcessorTime() (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.Pid()))
	if err != nil {
		return 0, err
	}
	const userField = 11 // counted from the field after the name; the system time follows
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	if len(fields) < userField+2 {
		return 0, fmt.Errorf("cannot parse the state of the process: %q", stat)
	}
	var user, system int64
	_, err = fmt.Sscan(fields[userField]+" "+fields[userField+1], &user, &system)
	return time.Duration(user+system) * clockTick, err
}

// Requests returns the number of requests that the process has served, by API.
func (s *Server) Requests() (map[string]float64, error) {
	body, err := s.getLarge("/metrics")
	if err != nil {
		return nil, err
	}
	requests := map[string]float64{}
	for line := range strings.Lines(body) {
		rest, ok := strings.CutPrefix(line, `chronik_requests_total{api="`)
		if !ok {
			continue
		}
		api, count, _ := strings.Cut(strings.TrimSpace(rest), `"} `)
		if requests[api], err = strconv.ParseFloat(count, 64); err != nil {
			return nil, err
		}
	}
	return requests, nil
}

// Allocated returns the bytes that the process has allocated since its start, by the innermost
// function of Chronik on the stack. They are estimated from the heap profile, and leave out what
// profiles and metrics have allocated.
func (s *Server) Allocated() (map[string]float64, error) {
	profile, err := s.getLarge("/debug/pprof/heap?debug=1&gc=1")
	if err != nil {
		return nil, err
	}
	return parseAllocations(profile)
}

// parseAllocations parses a heap profile in text form, which has a paragraph for each stack.
func parseAllocations(profile string) (map[string]float64, error) {
	header, rest, _ := strings.Cut(profile, "\n")
	_, text, _ := strings.Cut(header, "@ heap/")
	doubleRate, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil, fmt.Errorf("not a heap profile: %q", header)
	}
	stacks, _, _ := strings.Cut(rest, "\n# runtime.MemStats")
	allocated := map[string]float64{}
	for stack := range strings.SplitSeq(strings.TrimSpace(stacks), "\n\n") {
		var liveCount, liveBytes, count, bytes int64
		if _, err := fmt.Sscanf(stack, "%d: %d [%d: %d]", &liveCount, &liveBytes, &count, &bytes); err != nil {
			return nil, fmt.Errorf("cannot parse %q in a heap profile: %w", stack, err)
		}
		observes := strings.Contains(stack, "/pprof.") || strings.Contains(stack, "github.com/prometheus/")
		if count == 0 || observes {
			continue
		}
		function := "other"
		if _, frame, ok := strings.Cut(stack, "\tgithub.com/chronik-io/chronik/internal/"); ok {
			function, _, _ = strings.Cut(frame, "+0x")
		}
		// The runtime samples an object with a probability that grows with its size.
		size := float64(bytes) / float64(count)
		allocated[function] += float64(bytes) / (1 - math.Exp(-size/(doubleRate/2)))
	}
	return allocated, nil
}

// getLarge is like Get for a page that a busy node may take long to write. Any status but 200 is an error.
func (s *Server) getLarge(path string) (string, error) {
	client := http.Client{Timeout: 2 * time.Minute}
	resp, err := client.Get("http://" + s.HTTP + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("get %s: %s", path, resp.Status)
	}
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}
