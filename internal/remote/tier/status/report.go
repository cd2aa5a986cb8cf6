package status

import (
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/runner"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Report is what a node knows about itself. It travels between releases as JSON, so fields are only added.
type Report struct {
	Node chronikapi.StoreNode `json:"node"`
	// Offset is that of the node's metadata.
	Offset int64 `json:"offset"`
	// Topics are those of which it leads partitions.
	Topics  []Led                     `json:"topics,omitempty"`
	Blocked []chronikapi.StoreBlocked `json:"blocked,omitempty"`
	Failing []chronikapi.StoreFailure `json:"failing,omitempty"`
	Lost    []chronikapi.StoreLoss    `json:"lost,omitempty"`
	Duties  Duties                    `json:"duties"`
	Counts  Counts                    `json:"-"`
}

// Led sums up the partitions of a topic that a node leads.
type Led struct {
	ID           uuid.UUID `json:"id"`
	Partitions   int       `json:"partitions"`
	LocalBytes   int64     `json:"local"`
	WaitingBytes int64     `json:"waiting"`
}

// Duties is the work of the controller, as far as the metadata does not have it.
type Duties struct {
	Controller bool                    `json:"controller,omitempty"`
	Backups    chronikapi.StoreBackups `json:"backups"`
	Sweep      chronikapi.StoreSweep   `json:"sweep"`
	// Full is set if backups have found the store full.
	Full bool `json:"-"`

	// The counts since the node started.
	CompleteBackups, IncompleteBackups, FailedBackups, FailedSweeps, SweptBytes int64 `json:"-"`
}

// Counts are the node's numbers for its metrics.
type Counts struct {
	Uploads                                                runner.Totals
	WaitingBytes, BlockedPartitions, FailingPartitions     int64
	Downloads, DownloadedBytes, FailedReads, ReadsMemBytes int64
}

// blocker identifies a transaction in a partition.
type blocker struct {
	id     partition.ID
	offset int64
}

// measure makes a report. It may block for as long as the disk does.
func (m *Monitor) measure() *Report {
	im := m.o.Image()
	r := &Report{Node: unknownNode(m.o.NodeID, chronikapi.AccessNoSection), Offset: im.Offset()}
	waiting := map[uuid.UUID]int64{}
	if s := m.o.Section; s != nil {
		r.Duties = s.Duties()
		m.addAccess(r, im)
		m.addUploads(r, im, waiting)
		m.addReads(r)
	}
	if im.Store() != nil {
		m.addTopics(r, im, waiting)
	}
	m.last.Store(r)
	return r
}

func (m *Monitor) addAccess(r *Report, im *metadata.Image) {
	var kept, cause error
	if r.Duties.Controller {
		if kept = m.o.Section.Owner().Err; kept == nil && r.Duties.Full {
			kept = objstore.ErrFull
		}
	}
	if r.Node.Access, cause = judgeAccess(m.access.result(), kept, im.Store() != nil); cause != nil {
		r.Node.Error = cause.Error()
	}
	r.Node.URL, r.Node.RoomBytes = m.o.Section.URL, m.o.Room()
	r.Node.RetentionMs = m.o.Section.Retention.Milliseconds()
	m.mu.Lock()
	defer m.mu.Unlock()
	r.Node.GrowthBytesPerSecond = m.growth.rate()
}

func (m *Monitor) addUploads(r *Report, im *metadata.Image, waiting map[uuid.UUID]int64) {
	stats, now := m.o.Section.Uploads(), time.Now()
	r.Counts.Uploads = stats.Totals
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.blocked
	m.blocked = map[blocker]time.Time{}
	for _, t := range stats.Topics {
		topic := im.TopicByID(t.ID)
		if topic == nil || topic.InTrash() {
			continue
		}
		waiting[t.ID] = t.WaitingBytes
		r.Counts.WaitingBytes += t.WaitingBytes
		r.Counts.BlockedPartitions += int64(len(t.Blocked))
		r.Counts.FailingPartitions += int64(t.Failing)
		if t.Err != nil {
			f := chronikapi.StoreFailure{Topic: topic.Name, Partition: t.ErrPartition, Error: t.Err.Error(), ForMs: now.Sub(t.ErrSince).Milliseconds(),
				OnlyCopy: errors.Is(t.Err, upload.ErrOnlyCopy)}
			if partial := (*upload.PartialCopy)(nil); errors.As(t.Err, &partial) {
				f.OnDiskFrom = partial.From
			}
			r.Failing = append(r.Failing, f)
		}
		for _, b := range t.Blocked {
			key := blocker{partition.ID{Topic: t.ID, Partition: b.Partition}, b.FirstOffset}
			since, seen := before[key]
			if !seen {
				since = now
			}
			m.blocked[key] = since
			r.Blocked = append(r.Blocked, chronikapi.StoreBlocked{Topic: topic.Name, Partition: b.Partition, ProducerID: b.ProducerID,
				Offset: b.FirstOffset, ForMs: now.Sub(since).Milliseconds()})
		}
	}
	r.Failing, r.Blocked = longestFailing(r.Failing), longestBlocked(r.Blocked)
}

func (m *Monitor) addReads(r *Report) {
	stats, c := m.o.Section.Reads(), &r.Counts
	c.Downloads, c.DownloadedBytes, c.FailedReads, c.ReadsMemBytes = stats.Downloads, stats.DownloadedBytes, stats.Failures, stats.Bytes
	for _, a := range stats.Alarms {
		r.Lost = append(r.Lost, chronikapi.StoreLoss{Topic: a.Topic, Partition: a.ID.Partition, FirstOffset: a.Base, LastOffset: a.End - 1,
			Missing: a.Missing, Object: a.Object})
	}
}

func (m *Monitor) addTopics(r *Report, im *metadata.Image, waiting map[uuid.UUID]int64) {
	for t := range im.ClientTopics() {
		led := Led{ID: t.ID, WaitingBytes: waiting[t.ID]}
		if m.o.Section == nil {
			led.WaitingBytes = chronikapi.None
		}
		for i, p := range t.Partitions {
			if p.Leader != m.o.NodeID || t.Internal {
				continue
			}
			if size, ok := m.o.Size(partition.ID{Topic: t.ID, Partition: int32(i)}, 0); ok {
				led.Partitions, led.LocalBytes = led.Partitions+1, led.LocalBytes+size
			}
		}
		if led.Partitions > 0 {
			r.Topics = append(r.Topics, led)
		}
	}
}

func longestFailing(all []chronikapi.StoreFailure) []chronikapi.StoreFailure {
	slices.SortStableFunc(all, func(a, b chronikapi.StoreFailure) int { return int(b.ForMs - a.ForMs) })
	return bounded(all)
}

func longestBlocked(all []chronikapi.StoreBlocked) []chronikapi.StoreBlocked {
	slices.SortStableFunc(all, func(a, b chronikapi.StoreBlocked) int { return int(b.ForMs - a.ForMs) })
	return bounded(all)
}

func bounded[T any](all []T) []T { return all[:min(len(all), chronikapi.MaxStoreProblems)] }
