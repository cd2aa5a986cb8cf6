package config

import (
	"errors"
	"strings"
	"testing"
)

func TestParseBytes(t *testing.T) {
	for in, want := range map[string]int64{"1024": 1024, "1KiB": 1024, "1k": 1024, "10MB": 10_000_000, "1.5g": 3 << 29, "7 B": 7} {
		if got, err := ParseBytes(in); err != nil || got != want {
			t.Errorf("ParseBytes(%q) = %d, %v, want %d", in, got, err, want)
		}
	}
	for _, in := range []string{"", "x", "-1", "1e30g", "NaN"} {
		if got, err := ParseBytes(in); err == nil {
			t.Errorf("ParseBytes(%q) = %d, want an error", in, got)
		}
	}
}

func TestSizesTakeUnits(t *testing.T) {
	t.Setenv("CHRONIK_MIN_FREE_BYTES", "1.5 GB")
	t.Setenv("CHRONIK_KAFKA_MESSAGE_MAX_BYTES", "2m")
	c, err := Load(Options{File: write(t, `wal_max_bytes = "256MiB"
producer_state_bytes = "2048k"
[kafka]
log.segment.bytes = "1GiB"
log.retention.bytes = "-1"
log.cleaner.dedupe.buffer.size = "64MB"
leader.replication.throttled.rate = "1MB"
follower.replication.throttled.rate = 9223372036854775807
`)})
	if err != nil {
		t.Fatal(err)
	}
	if c.WALBytes != 256<<20 || c.MinFreeBytes != 1.5e9 || c.ProducerBytes != 2<<20 {
		t.Errorf("sizes are %d, %d and %d", c.WALBytes, c.MinFreeBytes, c.ProducerBytes)
	}
	for name, want := range map[string]string{"message.max.bytes": "2097152", "log.segment.bytes": "1073741824", "log.retention.bytes": "-1",
		"log.cleaner.dedupe.buffer.size": "64000000", "leader.replication.throttled.rate": "1000000", "follower.replication.throttled.rate": "9223372036854775807"} {
		if c.Kafka[name] != want {
			t.Errorf("%s is %q, want %s", name, c.Kafka[name], want)
		}
	}
	for text, want := range map[string]string{
		`wal_max_bytes = "1,5GiB"`:           `"1,5GiB" is not a size`,
		`wal_max_bytes = "256MB"`:            "wal_max_bytes", // below the minimum
		`metrics_max_topics = "1k"`:          "not a number",
		`kafka.log.retention.bytes = "-1GB"`: "not a size",
		`kafka.log.segment.bytes = "4GiB"`:   "log.segment.bytes", // more than 32 bits
		`kafka.group.max.size = "1k"`:        "group.max.size",
	} {
		if _, err := Load(Options{File: write(t, text)}); !errors.Is(err, ErrInvalidValue) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
