package config

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// ParseBytes parses a size such as 1048576, 64KiB, 10MB or 1g.
func ParseBytes(s string) (int64, error) {
	t := strings.ToLower(strings.TrimSpace(s))
	units := []struct {
		suffix string
		factor float64
	}{
		{"kib", 1 << 10}, {"mib", 1 << 20}, {"gib", 1 << 30}, {"tib", 1 << 40},
		{"kb", 1e3}, {"mb", 1e6}, {"gb", 1e9}, {"tb", 1e12},
		{"k", 1 << 10}, {"m", 1 << 20}, {"g", 1 << 30}, {"t", 1 << 40}, {"b", 1},
	}
	factor := 1.0
	for _, u := range units {
		if rest, ok := strings.CutSuffix(t, u.suffix); ok {
			t, factor = strings.TrimSpace(rest), u.factor
			break
		}
	}
	v, err := strconv.ParseFloat(t, 64)
	if err != nil || v < 0 || math.IsInf(v, 0) || math.IsNaN(v) || v*factor > math.MaxInt64/2 {
		return 0, fmt.Errorf("%q is not a size (1024, 64KiB, 10MB)", s)
	}
	return int64(v * factor), nil
}

// sizeName matches the keys and Kafka's settings that are in bytes, or bytes per second.
var sizeName = regexp.MustCompile(`[._]bytes|\.(buffer\.size|receive\.size|throttled\.rate)$`)

// withoutUnit returns a size such as 256MiB as a number of bytes. It returns numbers, other settings and invalid sizes unchanged.
func withoutUnit(name, text string) (string, error) {
	if _, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil || !sizeName.MatchString(name) {
		return text, nil
	}
	n, err := ParseBytes(text)
	if err != nil {
		return text, fmt.Errorf("%w: %w", ErrInvalidValue, err)
	}
	return strconv.FormatInt(n, 10), nil
}
