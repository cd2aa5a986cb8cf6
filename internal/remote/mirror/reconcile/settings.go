package reconcile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const (
	// timestampDifference is how Kafka 3 limits timestamps in both directions. From 3.6 on it applies where the newer setting is unlimited.
	timestampDifference = "message.timestamp.difference.max.ms"
	unlimited           = "9223372036854775807"
	minCompactionLag    = "min.compaction.lag.ms"
	maxCompactionLag    = "max.compaction.lag.ms"
)

// obsolete are the settings of Kafka 3 that are translated, or that only concern the formats 0 and 1.
var obsolete = []string{timestampDifference, "message.format.version", "message.downconversion.enable"}

// Settings returns the normalized settings that a mirror gives a topic with the effective values on its source, and those that it
// skips, without Topic. An unknown setting is listed only if chosen has it: nobody relies on a default that they never heard of. It is an
// error if the cleanup policy or the retention cannot be copied, because this cluster's defaults might delete records.
func Settings(values map[string]string, chosen map[string]bool) (copied map[string]string, skipped []Skip, err error) {
	values = Translated(values)
	copied = make(map[string]string, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		setting := config.TopicSetting(name)
		switch {
		case !metadata.IsCopiedSetting(name), setting == nil && !chosen[name]:
		case setting == nil:
			skipped = append(skipped, Skip{Setting: printable(name), Reason: "this cluster has no such setting"})
		default:
			if value, err := setting.Normalize(values[name]); err != nil {
				skipped = append(skipped, Skip{Setting: name, Reason: printable(err.Error())})
			} else {
				copied[name] = value
			}
		}
	}
	if err := config.CheckTopic(copied); err != nil { // the minimum stays, because it protects records
		delete(copied, maxCompactionLag)
		skipped = append(skipped, Skip{Setting: maxCompactionLag, Reason: "it is less than " + minCompactionLag})
	}
	// The settings of compaction are copied too, but not every source names them.
	for _, name := range config.DeletionSettings("delete") {
		if _, ok := copied[name]; ok {
			continue
		}
		if value, ok := values[name]; ok {
			return nil, nil, fmt.Errorf("this cluster refuses %s=%.100q", name, value)
		}
		return nil, nil, fmt.Errorf("the source does not name the topic's %s", name)
	}
	return copied, skipped, nil
}

// Translated returns the settings of a source with the names and values that mean the same here.
func Translated(source map[string]string) map[string]string {
	values := maps.Clone(source)
	if difference, ok := values[timestampDifference]; ok {
		for _, name := range []string{config.MessageTimestampBeforeMax, config.MessageTimestampAfterMax} {
			if value, ok := values[name]; !ok || value == unlimited {
				values[name] = difference
			}
		}
	}
	for _, name := range obsolete {
		delete(values, name)
	}
	for _, name := range []string{config.RetentionMs, config.RetentionBytes} { // Kafka takes every negative number for no limit
		if n, err := strconv.ParseInt(values[name], 10, 64); err == nil && n < 0 {
			values[name] = "-1"
		}
	}
	if policy, ok := values[config.CleanupPolicy]; ok { // Kafka 3 accepts a policy twice
		var distinct []string
		for _, p := range config.SplitList(policy) {
			if !slices.Contains(distinct, p) && len(distinct) < 3 {
				distinct = append(distinct, p)
			}
		}
		values[config.CleanupPolicy] = strings.Join(distinct, ",")
	}
	return values
}

// stored reports whether a topic's own settings have all wanted values.
func stored(wanted, own map[string]string) bool {
	for name, want := range wanted {
		if value, ok := own[name]; !ok || value != want {
			return false
		}
	}
	return true
}
