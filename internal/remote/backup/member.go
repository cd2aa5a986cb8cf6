package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

const (
	// longestDelay is how long step 1 delays a DeleteRecords.
	longestDelay = 20 * time.Second
	// forgetAfter ends an attempt whose controller has stopped calling. Step 2 may take steps.Patience without a call to this node.
	forgetAfter = 2 * time.Minute
	// reportWithin is how long a call waits for its uploads.
	reportWithin = 200 * time.Millisecond
	// pageBytes is about the size of one answer with offsets.
	pageBytes = 4 << 20
)

var errNoSection = errors.New("it has no [store] section")

// Hold delays DeleteRecords on this node; see replica.Set.HoldDeletes.
type Hold interface {
	Release(id partition.ID) (wentAhead bool)
	Close()
}

// Uploads is what the leaders on this node upload.
type Uploads interface {
	// Backup begins step 3 for the partitions for which the attempt has not begun it in this leader epoch. done must not block.
	Backup(attempt uint64, partitions []steps.Partition, done func(partition.ID, *metadata.Head))
	// Waiting says why a partition is not done.
	Waiting(id partition.ID) string
	// Stuck returns an error if a partition cannot be done, because the store has lost an object that the disk cannot replace.
	// The error wraps partition.ErrCorrupt if the cause is damage of the log instead.
	Stuck(id partition.ID) error
	// Again reports lost objects of the head with a sequence number, of which the last begins at the offset last. Those that begin at onDisk
	// or later are uploaded again, by the next backup at the latest. onDisk is 0 if the disk has the whole log.
	Again(id partition.ID, sequence, last int64) (onDisk int64, err error)
}

// Groups is the coordinator of groups on this node.
type Groups interface {
	Save(ctx context.Context, partition int32, from string, maxBytes int) (group.SavedPage, error)
}

// Member is this node's part in steps 1 to 3. It takes part in one attempt at a time.
type Member struct {
	Groups      Groups
	HoldDeletes func(longest time.Duration) Hold
	// Led returns the partitions whose replicas on this node lead now.
	Led func() []steps.Partition
	// Uploads is nil on a node without a [store] section.
	Uploads Uploads
	// Losses, which may be nil, returns for some partitions an object that a reader has found missing or damaged.
	Losses func() map[partition.ID]string

	mu      sync.Mutex // guards session and its fields
	session *session
}

// session is what a member knows about an attempt.
type session struct {
	attempt  uint64
	hold     Hold                     // nil if this process has missed step 1
	led      map[steps.Partition]bool // at step 1
	forget   *time.Timer
	reports  map[steps.Partition]steps.Report // of those that are done
	finished chan struct{}                    // capacity 1: a partition is done
}

// join returns the session of an attempt, and ends any other. The caller holds mu.
func (m *Member) join(attempt uint64) *session {
	if s := m.session; s != nil && s.attempt == attempt {
		s.forget.Reset(forgetAfter)
		return s
	}
	m.leave()
	m.session = &session{attempt: attempt, forget: time.AfterFunc(forgetAfter, func() { m.end(attempt) }), reports: map[steps.Partition]steps.Report{},
		finished: make(chan struct{}, 1)}
	return m.session
}

// leave ends the session. The caller holds mu.
func (m *Member) leave() {
	if s := m.session; s != nil {
		if s.forget.Stop(); s.hold != nil {
			s.hold.Close()
		}
	}
	m.session = nil
}

func (m *Member) hold(attempt uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.session == nil || m.session.attempt != attempt {
		s := m.join(attempt)
		s.hold, s.led = m.HoldDeletes(longestDelay), map[steps.Partition]bool{}
		for _, p := range m.Led() {
			s.led[p] = true
		}
	}
}

func (m *Member) end(attempt uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.session != nil && m.session.attempt == attempt {
		m.leave()
	}
}

// offsets returns groups in their stored form.
func (m *Member) offsets(ctx context.Context, partition int32, from string) (groups [][]byte, next string, err error) {
	page, err := m.Groups.Save(ctx, partition, from, pageBytes)
	for _, saved := range page.Groups {
		g := catalog.Group{ID: saved.ID, Share: saved.Share}
		for i, o := range saved.Offsets {
			if g.Offsets = append(g.Offsets, catalog.Offset(o)); len(g.Offsets) == catalog.MaxGroupOffsets || i == len(saved.Offsets)-1 {
				groups, g.Offsets = append(groups, g.AppendTo(nil)), g.Offsets[:0]
			}
		}
	}
	return groups, page.Next, err
}

func idOf(p steps.Partition) partition.ID { return partition.ID{Topic: p.Topic, Partition: p.Index} }

func (m *Member) upload(ctx context.Context, attempt uint64, partitions []steps.Partition) ([]steps.Report, error) {
	if m.Uploads == nil {
		return nil, errNoSection
	}
	m.mu.Lock()
	s := m.join(attempt)
	m.mu.Unlock()
	asked := make(map[partition.ID]steps.Partition, len(partitions))
	for _, p := range partitions {
		asked[idOf(p)] = p
	}
	m.Uploads.Backup(attempt, partitions, func(id partition.ID, head *metadata.Head) {
		if p, ok := asked[id]; ok {
			m.finish(s, p, head)
		}
	})
	m.await(ctx, s, partitions)
	reports := make([]steps.Report, len(partitions))
	var losses map[partition.ID]string
	if m.Losses != nil {
		losses = m.Losses()
	}
	for i, p := range partitions {
		if reports[i] = m.report(s, p); !reports[i].Done {
			reports[i].Waiting = m.Uploads.Waiting(idOf(p))
			if err := m.Uploads.Stuck(idOf(p)); err != nil {
				reports[i].Waiting = err.Error()
				reports[i].Damaged = errors.Is(err, partition.ErrCorrupt)
				reports[i].Stuck = !reports[i].Damaged
			}
		}
		reports[i].Loss = losses[idOf(p)]
	}
	return reports, nil
}

// finish lets the DeleteRecords of a partition continue, and notes its head.
func (m *Member) finish(s *session, p steps.Partition, head *metadata.Head) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.session != s || s.reports[p].Done {
		return
	}
	delayed := s.hold != nil && !s.hold.Release(idOf(p))
	s.reports[p] = steps.Report{Done: true, Head: head, Held: delayed && s.led[p]}
	select {
	case s.finished <- struct{}{}:
	default:
	}
}

func (m *Member) report(s *session, p steps.Partition) steps.Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return s.reports[p]
}

// await returns when the partitions are done, or after reportWithin.
func (m *Member) await(ctx context.Context, s *session, open []steps.Partition) {
	ctx, cancel := context.WithTimeout(ctx, reportWithin)
	defer cancel()
	for len(open) > 0 {
		if m.report(s, open[0]).Done {
			open = open[1:]
			continue
		}
		select {
		case <-s.finished:
		case <-ctx.Done():
			return
		}
	}
}

func (m *Member) again(p steps.Partition, sequence, last int64) (onDisk int64, err error) {
	if m.Uploads == nil {
		return 0, errNoSection
	}
	return m.Uploads.Again(idOf(p), sequence, last)
}
