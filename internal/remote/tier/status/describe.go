package status

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// answerWithin is the time that a node has for its report, besides that for the check of the store.
	answerWithin = time.Second
	// catchUpWithin is how long this node waits for metadata that another one already has.
	catchUpWithin = 300 * time.Millisecond
)

// Describe asks all nodes, and returns the state of the store.
func (m *Monitor) Describe(ctx context.Context, req *chronikapi.DescribeStoreRequest) chronikapi.StoreStatus {
	var usage chronikapi.StoreUsage
	var listing sync.WaitGroup
	if im := m.o.Image(); req.Probe && m.o.Section != nil && im.Store() != nil && im.Store().URL == m.o.Section.URL {
		listing.Go(func() {
			usage = m.usage.measure(m.access.ctx, m.o.Section.Objects, object.ClusterName(im.Cluster().ID)+"/")
		})
	}
	reports := m.askAll(ctx, question{Probe: req.Probe})
	listing.Wait()
	var newest int64
	for _, r := range reports {
		newest = max(newest, r.Offset)
	}
	for began := time.Now(); m.o.Image().Offset() < newest && time.Since(began) < catchUpWithin && ctx.Err() == nil; {
		time.Sleep(catchUpWithin / 30)
	}
	s := Join(m.o.Image(), reports, time.Now())
	s.Usage = usage
	if !req.AllTopics {
		s.Topics = slices.DeleteFunc(s.Topics, func(t chronikapi.StoreTopic) bool { return t.Mode != chronikapi.TopicTiered })
	}
	return s
}

// askAll returns a report for each registered node, in order.
func (m *Monitor) askAll(ctx context.Context, q question) []*Report {
	_, wait := q.limits()
	ctx, cancel := context.WithTimeout(ctx, wait+answerWithin)
	defer cancel()
	brokers := slices.Collect(m.o.Image().Brokers())
	reports := make([]*Report, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		if reports[i] = (&Report{Node: unknownNode(b.ID, chronikapi.AccessSilent)}); b.Fenced && b.ID != m.o.NodeID {
			continue
		}
		wg.Go(func() {
			if r, err := m.ask(ctx, b.ID, q); err == nil {
				reports[i] = r
			}
		})
	}
	wg.Wait()
	return reports
}

// Join returns the state of the store according to the metadata and the reports of the nodes.
func Join(im *metadata.Image, reports []*Report, now time.Time) chronikapi.StoreStatus {
	s := chronikapi.StoreStatus{State: chronikapi.StoreNone, NowMs: now.UnixMilli()}
	duties := Duties{Backups: chronikapi.StoreBackups{IntervalMs: chronikapi.None}}
	for _, r := range reports {
		s.Nodes, s.URL = append(s.Nodes, r.Node), cmp.Or(s.URL, r.Node.URL)
		s.Blocked, s.Failing, s.Lost = append(s.Blocked, r.Blocked...), append(s.Failing, r.Failing...), append(s.Lost, r.Lost...)
		if r.Duties.Controller {
			duties, s.URL = r.Duties, r.Node.URL
		} else if r.Node.URL != "" && !duties.Controller { // its setting stands in for the controller's
			duties.Backups.IntervalMs = r.Duties.Backups.IntervalMs
		}
	}
	s.Blocked, s.Failing, s.Lost = longestBlocked(s.Blocked), longestFailing(s.Failing), bounded(s.Lost)
	switch {
	case im.Store() != nil:
		s.State, s.URL = chronikapi.StoreReady, im.Store().URL
		addSizes(&s, im, reports)
		s.Backups, s.Sweep, s.Restore = backupsOf(im, duties.Backups, len(s.Topics) > 0), sweepOf(im, duties.Sweep), restoreOf(im)
	case s.URL == "":
	case im.Cluster().MetadataVersion < metadata.StoreVersion:
		s.State = chronikapi.StoreNeedsUpgrade
	default:
		s.State = chronikapi.StoreSettingUp
	}
	return s
}

// plus adds numbers that may be unknown.
func plus(a, b int64) int64 {
	if a == chronikapi.None || b == chronikapi.None {
		return chronikapi.None
	}
	return a + b
}

func addSizes(s *chronikapi.StoreStatus, im *metadata.Image, reports []*Report) {
	stored, tiered, sums := map[uuid.UUID]int64{}, map[uuid.UUID]bool{}, map[uuid.UUID]Led{}
	for h := range im.Heads() {
		s.StoredBytes += h.Bytes
		stored[h.TopicID] += h.Bytes
		tiered[h.TopicID] = tiered[h.TopicID] || h.Tiered
	}
	for _, r := range reports {
		for _, l := range r.Topics {
			sum := sums[l.ID]
			sums[l.ID] = Led{l.ID, sum.Partitions + l.Partitions, sum.LocalBytes + l.LocalBytes, plus(sum.WaitingBytes, l.WaitingBytes)}
		}
	}
	for t := range im.ClientTopics() {
		if t.Internal {
			continue
		}
		policy, sum := im.StorePolicy(t, config.Layers{}), sums[t.ID]
		if sum.Partitions != len(t.Partitions) { // a leader is silent, or has changed meanwhile
			sum.LocalBytes, sum.WaitingBytes = chronikapi.None, chronikapi.None
		}
		if !policy.Uploads() {
			sum.WaitingBytes = 0
		}
		mode := chronikapi.TopicExcluded
		if policy.Tiered || tiered[t.ID] {
			mode = chronikapi.TopicTiered
		} else if policy.BackedUp {
			mode = chronikapi.TopicBackedUp
		}
		s.WaitingBytes = plus(s.WaitingBytes, sum.WaitingBytes)
		s.Topics = append(s.Topics, chronikapi.StoreTopic{Topic: t.Name, Mode: mode, Frozen: policy.Frozen, StoredBytes: stored[t.ID],
			LocalBytes: sum.LocalBytes, WaitingBytes: sum.WaitingBytes})
	}
}

// backupsOf completes the controller's view, whose Newest is the backup that its Gaps belong to.
func backupsOf(im *metadata.Image, b chronikapi.StoreBackups, hasTopics bool) chronikapi.StoreBackups {
	var newest int64
	if all := im.Backups(); len(all) > 0 {
		newest = all[len(all)-1].Number
	}
	if b.Newest != newest {
		b.Newest, b.Gaps = newest, nil
	}
	if complete := im.NewestCompleteBackup(); complete != nil {
		b.NewestComplete, b.NewestCompleteMs = complete.Number, complete.TimestampMs
	}
	if hasTopics || newest > 0 {
		b.ExpectedSinceMs = im.Store().CreatedMs
		if r := im.LastRestore(); r != nil && r.Whole() {
			b.ExpectedSinceMs = max(b.ExpectedSinceMs, r.EndedMs)
		}
	}
	return b
}

func sweepOf(im *metadata.Image, s chronikapi.StoreSweep) chronikapi.StoreSweep {
	last := im.LastSweep()
	if s.LastMs, s.DeletedBytes, s.Skipped = last.TimestampMs, last.Bytes, last.Skipped; last.Skipped == 0 {
		s.Reason = ""
	}
	return s
}

func restoreOf(im *metadata.Image) chronikapi.StoreRestore {
	r := im.Restore()
	if r == nil {
		return chronikapi.StoreRestore{}
	}
	progress := im.RestoreProgress()
	s := chronikapi.StoreRestore{Phase: string(r.Phase), Backup: r.Backup, Partitions: r.Partitions, FilledPartitions: int32(progress.Filled),
		FailedPartitions: int32(progress.Failed), Bytes: r.Bytes, FilledBytes: progress.FilledBytes, Error: r.Failure, OnlyTopics: int32(len(r.Only))}
	for t := range im.ClientTopics() {
		for i, p := range t.Partitions {
			if p.Restoring() && p.Restore.Failure != "" && len(s.Failures) < chronikapi.MaxStoreProblems {
				s.Failures = append(s.Failures, chronikapi.StoreFailure{Topic: t.Name, Partition: int32(i), Error: p.Restore.Failure, ForMs: chronikapi.None})
			}
		}
	}
	return s
}
