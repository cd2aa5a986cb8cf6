package group

import (
	"context"
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Config holds the coordinator's settings and limits. Zero means the default, except for InitialRebalanceDelay.
type Config struct {
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms, 6 s
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms, 30 min
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms; negative: the default of 3 s, 0: no delay
	MaxGroupSize          int           // group.max.size, 2^31-1
	OffsetMetadataMax     int           // offset.metadata.max.bytes, 4096
	OffsetsRetention      time.Duration // offsets.retention.minutes, 7 days
	RetentionCheck        time.Duration // offsets.retention.check.interval.ms, 10 min
	CommitTimeout         time.Duration // offsets.commit.timeout.ms, 5 s

	// Limits without a Kafka equivalent. Requests that exceed them fail with statelog.ErrStateFull, ErrGroupFull or ErrRecordTooLarge.
	Budget           *budget.Budget // memory of the node's groups, members and offsets; nil: no limit
	MaxPending       int            // members per group that have a member id but have not joined yet, 10,000
	MaxBatchBytes    int            // one batch of __consumer_offsets, unless MaxMessageBytes allows a larger record, 4 MiB
	NewMemberTimeout time.Duration  // a new member whose first JoinGroup is not answered within this time is removed, 5 min
	LoadWait         time.Duration  // how long a request waits for a partition that is loading, 1 s

	// The cleaner rewrites a partition's live state when its log exceeds twice the live state by this much.
	CleanBytes   int64 // 8 MiB
	CleanRecords int64 // 100,000

	// MaxMessageBytes returns the max.message.bytes of __consumer_offsets, which may change at any time. [0]
	MaxMessageBytes func() int

	// Image returns the metadata of this node, which identifies the topics of offsets. [no topics]
	Image func() *metadata.Image

	// ShareState reaches the share coordinators; see state.Client. Share groups need it.
	ShareState interface {
		Do(context.Context, []state.Request) []state.Result
	}

	// Settings returns the settings of a consumer or share group in an image. [the defaults]
	Settings func(im *metadata.Image, group string) config.Group

	Logger *slog.Logger
	// Clock guards stamps and expiry. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock

	shareTasks *shareTaskLanes // of all partitions on the node
}

func (c Config) withDefaults() Config {
	duration := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	duration(&c.MinSessionTimeout, 6*time.Second)
	duration(&c.MaxSessionTimeout, 30*time.Minute)
	if c.InitialRebalanceDelay < 0 {
		c.InitialRebalanceDelay = 3 * time.Second
	}
	if c.MaxGroupSize <= 0 {
		c.MaxGroupSize = 1<<31 - 1
	}
	if c.OffsetMetadataMax <= 0 {
		c.OffsetMetadataMax = 4096
	}
	c.OffsetMetadataMax = min(c.OffsetMetadataMax, maxStringBytes)
	duration(&c.OffsetsRetention, 7*24*time.Hour)
	duration(&c.RetentionCheck, 10*time.Minute)
	duration(&c.CommitTimeout, 5*time.Second)
	number(&c.MaxPending, 10_000)
	number(&c.MaxBatchBytes, 4<<20)
	duration(&c.NewMemberTimeout, 5*time.Minute)
	duration(&c.LoadWait, time.Second)
	number(&c.CleanBytes, 8<<20)
	number(&c.CleanRecords, 100_000)
	c.shareTasks = newShareTaskLanes()
	if c.Image == nil {
		c.Image = metadata.Empty
	}
	if c.Settings == nil {
		defaults := config.GroupOf(config.Layers{})
		c.Settings = func(*metadata.Image, string) config.Group { return defaults }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// tooLarge reports whether a new record of this size is refused. Coordinators before metadata.EffectiveSettingsVersion cannot clean a log
// with a record above MaxBatchBytes.
func (c *Config) tooLarge(bytes int) bool {
	if bytes <= c.MaxBatchBytes {
		return false
	}
	return c.MaxMessageBytes == nil || c.Image().Cluster().MetadataVersion < metadata.EffectiveSettingsVersion || bytes > c.MaxMessageBytes()
}

func number[T int | int64](n *T, def T) {
	if *n <= 0 {
		*n = def
	}
}

// maxStringBytes is the maximum length of a string in the stored formats (int16 length).
const maxStringBytes = 1<<15 - 1
