package replica

import (
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// TopicSettings are the topic settings that a replica uses.
type TopicSettings struct {
	Log partition.LogConfig
}

// Settings returns the value of a topic setting by its Kafka name: the topic's own, else the broker's
// default, else "". The topic "" has no settings of its own.
type Settings func(im *metadata.Image, topic, name string) string

// inheritedSettings remembers the values that topics get from the broker, which are slow to look up. They change only with the settings of
// brokers or their number. It has at most one entry for each setting that topicSettings reads.
type inheritedSettings map[string]string

// below returns the lookup for a topic with its own settings.
func (m *inheritedSettings) below(own map[string]string, broker Settings) Settings {
	if *m == nil {
		*m = inheritedSettings{}
	}
	return func(im *metadata.Image, _, name string) string {
		v, ok := own[name]
		if !ok {
			v, ok = (*m)[name]
		}
		if !ok {
			v = broker(im, "", name)
			(*m)[name] = v
		}
		return v
	}
}

// topicSettings reads a topic's settings. Values that do not parse leave the default; the controller refuses
// such values.
func topicSettings(lookup Settings, im *metadata.Image, topic string) TopicSettings {
	s := TopicSettings{Log: partition.DefaultLogConfig()}
	c := &s.Log
	number := func(name string, set func(int64)) {
		if v, err := strconv.ParseInt(lookup(im, topic, name), 10, 64); err == nil {
			set(v)
		}
	}
	number("segment.bytes", func(v int64) { c.SegmentBytes = v })
	number("segment.ms", func(v int64) { c.SegmentMs = v })
	number("retention.bytes", func(v int64) { c.RetentionBytes = v })
	number("retention.ms", func(v int64) { c.RetentionMs = v })
	number("index.interval.bytes", func(v int64) { c.IndexIntervalBytes = v })
	number("max.message.bytes", func(v int64) { c.MaxMessageBytes = int32(v) })
	number("message.timestamp.before.max.ms", func(v int64) { c.TimestampBeforeMaxMs = v })
	number("message.timestamp.after.max.ms", func(v int64) { c.TimestampAfterMaxMs = v })
	number("producer.id.expiration.ms", func(v int64) { c.ProducerExpirationMs = v })
	number("min.compaction.lag.ms", func(v int64) { c.MinCompactionLagMs = v })
	number("max.compaction.lag.ms", func(v int64) { c.MaxCompactionLagMs = v })
	number("delete.retention.ms", func(v int64) { c.DeleteRetentionMs = v })
	if v, err := strconv.ParseFloat(lookup(im, topic, "min.cleanable.dirty.ratio"), 64); err == nil {
		c.MinCleanableRatio = v
	}
	c.LogAppendTime = lookup(im, topic, "message.timestamp.type") == "LogAppendTime"
	policy := lookup(im, topic, "cleanup.policy") // an empty one keeps all records
	c.Compact, c.Delete = strings.Contains(policy, "compact"), strings.Contains(policy, "delete")
	if c.Tiered = lookup(im, topic, config.RemoteStorageEnable) == "true"; c.Tiered {
		c.Compact, c.Delete = false, true // whatever the brokers' default is (S5)
		c.LocalRetentionMs, c.LocalRetentionBytes = c.RetentionMs, c.RetentionBytes
		if lookup(im, topic, config.RemoteCopyDisable) != "true" {
			number(config.LocalRetentionMs, func(v int64) { c.LocalRetentionMs = localRetention(c.RetentionMs, v) })
			number(config.LocalRetentionBytes, func(v int64) { c.LocalRetentionBytes = localRetention(c.RetentionBytes, v) })
		}
	}
	if im.Cluster().MetadataVersion >= metadata.EffectiveSettingsVersion {
		c.Compression = recordbatch.CompressionOf(lookup(im, topic, "compression.type"))
	}
	if codec := c.Compression.Codec; codec == recordbatch.Gzip || codec == recordbatch.LZ4 || codec == recordbatch.Zstd {
		number("compression."+codec.String()+".level", func(v int64) { c.Compression.Level = int32(v) })
	}
	return s
}

// localRetention returns the effective local retention, as config.LocalRetention does.
func localRetention(total, local int64) int64 {
	if local < 0 || total >= 0 && total < local {
		return total
	}
	return local
}
