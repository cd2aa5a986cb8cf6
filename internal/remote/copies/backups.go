package copies

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
)

// maxBackups is how many backups one search reads. Older ones mostly share their chunks with these.
const maxBackups = 8

const adoptedNote = "it is older than the last claim of the store, so it may have other records"

// askBackups asks the backups, newest first, until nothing is missing that an older one could have.
func (s *search) askBackups(ctx context.Context) {
	backups := slices.Clone(s.image.Backups())
	slices.SortStableFunc(backups, func(a, b *metadata.Backup) int { return cmp.Compare(a.TimestampMs, b.TimestampMs) })
	slices.Reverse(backups)
	excluded := false // from the backup that was read last
	for i, b := range backups {
		missing := s.missing()
		if len(missing) == 0 || (i == maxBackups && excluded) {
			return
		}
		h := chronikapi.Holding{Holder: chronikapi.HolderBackup}
		if i == maxBackups {
			h.State = chronikapi.HoldingUnknown
			h.Note = "only the newest " + strconv.Itoa(maxBackups) + " were read"
			s.add(h, missing)
			return
		}
		h.Name = strconv.FormatInt(b.Number, 10)
		// Copies of the cluster may have used the same numbers and leader epochs before a claim.
		adopted := b.StoredAs != 0 || b.TimestampMs <= s.image.Store().ClaimedMs
		if adopted {
			h.Name = catalog.IDOf(b).String()
			h.Note = adoptedNote
		}
		head, topic, err := s.readBackup(ctx, b)
		h.Topic = topic.Name
		excluded = topic.Excluded
		switch {
		case catalog.Lost(err):
			h.State = chronikapi.HoldingUnknown
			h.Note = "it is damaged"
			s.add(h, missing)
		case err != nil:
			s.failed(h, missing, err)
			return
		case head != nil && head.End > missing[0].From:
			s.asked = append(s.asked, head.Manifest)
			s.askHead(ctx, h, head, adopted)
		case b.Complete && !excluded: // it was taken before the records were written
			return
		}
	}
}

// askUpload asks the head of a partition that is not tiered, unless a backup with that head was asked.
// It asks for all damage, because an older backup may have the offsets in a form that cannot repair them.
func (s *search) askUpload(ctx context.Context, head *metadata.Head) {
	ranges := within(s.Ranges, head.LogStart, head.End)
	if len(ranges) == 0 || slices.Contains(s.asked, head.Manifest) {
		return
	}
	h := chronikapi.Holding{Holder: chronikapi.HolderUpload}
	m, err := upload.ReadManifest(ctx, s.Store, s.folder, head)
	if err != nil {
		s.unreadable(ctx, h, ranges, err)
		return
	}
	adopted := m.WrittenMs <= s.image.Store().ClaimedMs
	if adopted {
		h.Note = adoptedNote
	}
	s.askManifest(ctx, h, m, ranges, adopted)
}

// readBackup returns a backup's head of the partition, which may be nil, and its entry of the topic, which
// is zero if it lacks the topic.
func (s *search) readBackup(ctx context.Context, b *metadata.Backup) (_ *metadata.Head, topic catalog.Topic, _ error) {
	d, err := catalog.ReadCommitted(ctx, s.Store, s.folder.Cluster, catalog.IDOf(b))
	if err != nil {
		return nil, topic, err
	}
	for t, err := range d.ReadTopics(ctx, s.Store) {
		if err != nil {
			return nil, topic, err
		}
		if t.ID == s.ID.Topic {
			topic = t
			break
		}
	}
	if topic.Name == "" || topic.Excluded {
		return nil, topic, nil
	}
	for h, err := range d.ReadHeads(ctx, s.Store) {
		if err != nil {
			return nil, topic, err
		}
		if h.Topic == s.ID.Topic && h.Partition == s.ID.Partition && h.Head != nil {
			return h.Head, topic, nil
		}
	}
	return nil, topic, nil
}
