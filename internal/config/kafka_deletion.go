package config

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A copy of a topic gets the values of the settings in this file from its original, also where the
// original inherits them. Otherwise the defaults of the other cluster decide which records are
// deleted. Mirrors, restores and exports all use these lists.

// keepEverything has the settings that decide it for every topic.
var keepEverything = map[string]string{CleanupPolicy: "delete", RetentionMs: "-1", RetentionBytes: "-1"}

// compactionSettings decide it for compacted topics, too.
var compactionSettings = []string{
	"delete.retention.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio", "min.compaction.lag.ms",
}

// KeepEverything returns settings under which a topic deletes no record.
func KeepEverything() map[string]string { return maps.Clone(keepEverything) }

// DeletionSettings returns the settings that decide which records a topic with a cleanup policy
// deletes. The cleanup policy comes first.
func DeletionSettings(policy string) []string {
	names := slices.Sorted(maps.Keys(keepEverything))
	if slices.Contains(SplitList(policy), "compact") {
		names = append(names, compactionSettings...)
	}
	return names
}

// AllDeletionSettings returns the DeletionSettings of all cleanup policies.
func AllDeletionSettings() []string { return DeletionSettings("compact") }

// KeepsMost returns the value of one of the DeletionSettings that keeps every record that any of
// the given values keeps. There must be at least one value. Equivalent values give the same text.
func KeepsMost(name string, values ...string) string {
	if name == CleanupPolicy {
		common := slices.Clone(policies)
		for _, value := range values {
			listed := SplitList(value)
			common = slices.DeleteFunc(common, func(p string) bool { return !slices.Contains(listed, p) })
		}
		return strings.Join(common, ",")
	}
	most, limit := values[0], math.Inf(-1)
	for _, value := range values {
		n, err := strconv.ParseFloat(value, 64)
		if err == nil && n < 0 { // Kafka takes every negative number for no limit
			return "-1"
		}
		if err == nil && n > limit {
			most, limit = value, n
		}
	}
	if TopicSetting(name).Type == TypeDouble && limit >= 0 {
		return strconv.FormatFloat(limit, 'f', -1, 64)
	}
	if normal, err := NormalizeTopic(name, most); err == nil {
		return normal
	}
	return most
}
