package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// ParseSpan is like time.ParseDuration, but also supports days.
func ParseSpan(s string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(s, "d"); ok {
		n, err := strconv.ParseFloat(days, 64)
		if err != nil || math.IsNaN(n) || n < 0 || n > 36_500 {
			return 0, fmt.Errorf("%q is not a number of days", days)
		}
		return time.Duration(n * 24 * float64(time.Hour)), nil
	}
	d, err := time.ParseDuration(s)
	if err == nil && d < 0 {
		return 0, fmt.Errorf("%q is negative", s)
	}
	return d, err
}

// FromUnits converts 7d or 1GiB to the number that a setting expects. It returns other values unchanged, for the cluster to validate.
func FromUnits(name, value string) string {
	if _, err := strconv.ParseInt(value, 10, 64); err == nil {
		return value
	}
	if strings.HasSuffix(name, ".ms") {
		if d, err := ParseSpan(value); err == nil {
			return strconv.FormatInt(d.Milliseconds(), 10)
		}
	}
	if strings.HasSuffix(name, ".bytes") {
		if n, err := ParseBytes(value); err == nil {
			return strconv.FormatInt(n, 10)
		}
	}
	return value
}
