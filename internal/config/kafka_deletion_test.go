package config

import (
	"slices"
	"testing"
)

// A new setting that can delete records for good must be added to DeletionSettings, if topics can
// inherit it.
func TestDeletionSettingsAreComplete(t *testing.T) {
	for _, s := range TopicSettings() {
		loss, _ := LossOf(s.Name)
		deletes := loss.Final && loss.Consent != ConsentWarn && len(s.Synonyms) > 0
		if listed := slices.Contains(AllDeletionSettings(), s.Name); listed != deletes {
			t.Errorf("%s: listed is %t", s.Name, listed)
		}
	}
	want := []string{CleanupPolicy, RetentionBytes, RetentionMs}
	if got := DeletionSettings("delete"); !slices.Equal(got, want) {
		t.Errorf("without compaction: %q", got)
	}
}

func TestKeepsMost(t *testing.T) {
	for _, tt := range []struct {
		name   string
		values []string
		want   string
	}{
		{RetentionMs, []string{"900", "1000", "5"}, "1000"},
		{RetentionMs, []string{"900", "-3600000"}, "-1"},
		{"max.compaction.lag.ms", []string{"1", "9223372036854775807"}, "9223372036854775807"},
		{"min.cleanable.dirty.ratio", []string{"0.50", "0.25"}, "0.5"},
		{CleanupPolicy, []string{"delete, compact"}, "compact,delete"},
		{CleanupPolicy, []string{"delete,compact", "compact"}, "compact"},
		{CleanupPolicy, []string{"delete", "compact"}, ""},
	} {
		if got := KeepsMost(tt.name, tt.values...); got != tt.want {
			t.Errorf("%s %q: %q, want %q", tt.name, tt.values, got, tt.want)
		}
	}
}
