package config

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ResetKind is where a share group starts in a partition.
type ResetKind uint8

// The values of share.auto.offset.reset.
const (
	ResetLatest ResetKind = iota
	ResetEarliest
	ResetByDuration
)

// OffsetReset is a value of share.auto.offset.reset.
type OffsetReset struct {
	Kind ResetKind
	// Ago is for ResetByDuration: the group starts at the first record that is at most this old. It is at most 100 years.
	Ago time.Duration
}

// isoDuration matches days, hours, minutes and seconds. As in Java, each may have a sign, and so may the whole.
var isoDuration = regexp.MustCompile(`^(?i)([-+]?)P(?:([-+]?\d{1,18})D)?(?:T(?:([-+]?\d{1,18})H)?(?:([-+]?\d{1,18})M)?(?:([-+]?\d{1,18}(?:[.,]\d{0,9})?)S)?)?$`)

// ParseOffsetReset parses a value of share.auto.offset.reset.
func ParseOffsetReset(v string) (OffsetReset, error) {
	switch v {
	case "latest":
		return OffsetReset{Kind: ResetLatest}, nil
	case "earliest":
		return OffsetReset{Kind: ResetEarliest}, nil
	}
	duration, ok := strings.CutPrefix(v, "by_duration:")
	m := isoDuration.FindStringSubmatch(duration)
	if !ok || m == nil || strings.ContainsAny(duration[len(duration)-1:], "PTpt") {
		return OffsetReset{}, errors.New("expected earliest, latest, or by_duration: with days, hours, minutes or seconds, such as by_duration:P1DT12H")
	}
	var seconds float64
	for i, unit := range [...]float64{86400, 3600, 60, 1} {
		n, _ := strconv.ParseFloat(strings.Replace(m[i+2], ",", ".", 1), 64) // 0 for a part that is absent
		seconds += n * unit
	}
	if m[1] == "-" {
		seconds = -seconds
	}
	if seconds < 0 {
		return OffsetReset{}, errors.New("the duration must not be negative")
	}
	ago := time.Duration(min(seconds, longestDuration.Seconds()) * float64(time.Second))
	return OffsetReset{Kind: ResetByDuration, Ago: ago.Round(time.Millisecond)}, nil
}
