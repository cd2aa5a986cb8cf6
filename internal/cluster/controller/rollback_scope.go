package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// History provides past states of the metadata log; *metalog.Log is one.
type History interface {
	// PastImage returns the image at an offset, and Advance a later one, given an image of the log.
	PastImage(ctx context.Context, offset int64) (*metadata.Image, error)
	Advance(ctx context.Context, im *metadata.Image, offset int64) (*metadata.Image, error)
	ReadEntries(from int64, maxBytes int) (entries []metalog.Entry, next int64, err error)
	StartOffset() int64
}

// rollbackScope is what a rollback undoes.
type rollbackScope struct {
	from, to int64
	before   *metadata.Image
	fixed    *metadata.Changes // nil for everything since from
	head     *metadata.Image   // the current image when the scope was read, with all changes up to it
	upToHead *metadata.Changes // only if fixed is nil
	others   *metadata.Changes // changes of other authors in the same range, if one author is selected
	disks    *disks
}

// changes returns the changes to undo, given the current image.
func (s *rollbackScope) changes(now *metadata.Image) *metadata.Changes {
	switch {
	case s.fixed != nil:
		return s.fixed
	case now.Hash() == s.head.Hash(): // the usual case; comparing large images would delay the log
		return s.upToHead
	}
	return metadata.ChangesBetween(s.before, now)
}

// reason returns the reason that the log names for the rollback.
func (s *rollbackScope) reason(given string) string {
	text := fmt.Sprintf("rollback of %d..%d", s.from, s.to)
	if given != "" {
		text += ": " + given
	}
	return text
}

// rollbackScope reads the changes to undo from the history, without delaying the log.
func (rb *Rollbacks) rollbackScope(ctx context.Context, r *Rollback, head *metadata.Image) (*rollbackScope, error) {
	end := head.Offset()
	if r.From > end+1 || r.From > end && r.To >= 0 || r.To > end {
		return nil, refuse(metalog.ErrOffsetOutOfRange, "The metadata log ends at offset %d.", end)
	}
	s := &rollbackScope{from: r.From, to: end}
	var err error
	if r.From <= end {
		if s.from, err = rb.proposalStart(r.From); err != nil {
			return nil, err
		}
	}
	if r.To >= 0 {
		if s.to, err = rb.proposalEnd(ctx, r.To, end); err != nil {
			return nil, err
		}
	}
	if s.before, err = rb.history.PastImage(ctx, s.from-1); err != nil {
		return nil, err
	}
	if r.By == "" && r.To < 0 {
		s.head, s.upToHead = head, metadata.ChangesBetween(s.before, head)
		return s, nil
	}
	after, err := rb.history.PastImage(ctx, s.to)
	if err != nil {
		return nil, err
	}
	all := metadata.ChangesBetween(s.before, after)
	if r.By == "" {
		s.fixed = all
		return s, nil
	}
	if s.fixed, err = rb.changesBy(ctx, r.By, s); err != nil {
		return nil, err
	}
	s.others = all.Without(s.fixed)
	return s, nil
}

// proposalStart returns the offset of the first entry of the proposal that contains an offset.
func (rb *Rollbacks) proposalStart(offset int64) (int64, error) {
	start := rb.history.StartOffset()
	if offset <= start {
		return offset, nil
	}
	for back := int64(64); ; back *= 16 {
		first := max(start, offset-back)
		var entries []metalog.Entry
		for from := first; from < offset; {
			some, next, err := rb.history.ReadEntries(from, readBytes)
			if err != nil {
				return 0, fmt.Errorf("read history: %w", err)
			}
			entries, from = append(entries, some...), next
		}
		for _, e := range slices.Backward(entries[:offset-first]) {
			if !e.More {
				return e.Offset + 1, nil
			}
		}
		if first == start {
			return start, nil
		}
	}
}

// proposalEnd returns the offset of the last entry of the proposal that contains an offset.
func (rb *Rollbacks) proposalEnd(ctx context.Context, offset, end int64) (int64, error) {
	last := offset
	err := rb.readHistory(ctx, offset, end, func(e *metalog.Entry) bool {
		last = e.Offset
		return e.More
	})
	return last, err
}

// readBytes is the size of the entries that are read at once.
const readBytes = 1 << 20

// readHistory calls fn for the entries of a range, both ends inclusive, until it returns false.
func (rb *Rollbacks) readHistory(ctx context.Context, from, to int64, fn func(e *metalog.Entry) bool) error {
	for from <= to {
		entries, next, err := rb.history.ReadEntries(from, readBytes)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("read history: %w", err)
		}
		for i := range entries {
			if entries[i].Offset > to || !fn(&entries[i]) {
				return nil
			}
		}
		if next == from {
			return nil
		}
		from = next
	}
	return nil
}

// changesBy returns the changes of one author in a range. It combines the runs of entries between other authors' changes.
func (rb *Rollbacks) changesBy(ctx context.Context, name string, s *rollbackScope) (*metadata.Changes, error) {
	type run struct{ first, last int64 }
	var runs []run
	var others []string
	open := false
	err := rb.readHistory(ctx, s.from, s.to, func(e *metalog.Entry) bool {
		by := metadata.EventAuthor(e.Payload)
		switch {
		case by.IsCluster():
		case !by.Is(name):
			open = false
			if who := by.Name(); !slices.Contains(others, who) && len(others) < 5 {
				others = append(others, who)
			}
		case open:
			runs[len(runs)-1].last = e.Offset
		default:
			open = true
			runs = append(runs, run{e.Offset, e.Offset})
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	if len(runs) == 0 {
		text := "nobody"
		if len(others) > 0 {
			text = strings.Join(others, ", ")
		}
		return nil, refuse(ErrInvalidRequest, "%s changed nothing at offsets %d to %d. Authors of changes there: %s.", name, s.from, s.to, text)
	}
	sum, im := metadata.ChangesBetween(s.before, s.before), s.before
	for _, r := range runs {
		before, err := rb.history.Advance(ctx, im, r.first-1)
		if err != nil {
			return nil, err
		}
		if im, err = rb.history.Advance(ctx, before, r.last); err != nil {
			return nil, err
		}
		sum.Then(metadata.ChangesBetween(before, im))
	}
	return sum, nil
}

// nameAuthors determines who last changed the fields that a rollback keeps.
func (rb *Rollbacks) nameAuthors(ctx context.Context, p *RollbackPlan) error {
	if len(p.Kept) == 0 {
		return nil
	}
	authors := map[string]metadata.Author{} // by the key of the entity and the field
	err := rb.readHistory(ctx, p.From, p.At, func(e *metalog.Entry) bool {
		by := metadata.EventAuthor(e.Payload)
		if by.IsCluster() {
			return true
		}
		if ev, err := metadata.DecodeEvent(e.Payload); err == nil {
			for _, f := range changedFields(ev) {
				authors[ev.Key()+" "+f] = by
			}
		}
		return true
	})
	for i := range p.Kept {
		k := &p.Kept[i]
		k.By = authors[k.Key+" "+k.Field]
	}
	return err
}

// changedFields returns the fields of its entity that an event changes, with the names that the steps of an undo use.
func changedFields(ev metadata.Event) []string {
	switch ev := ev.(type) {
	case *metadata.ConfigChanged:
		fields := slices.Clone(ev.Remove)
		for name := range ev.Set {
			fields = append(fields, name)
		}
		slices.Sort(fields)
		return fields
	case *metadata.PartitionsAdded:
		return []string{"partitions"}
	case *metadata.AssignPartition:
		return []string{"replicas"}
	case *metadata.ACLsChanged:
		return []string{"acls"}
	case *metadata.MirrorCreated, *metadata.MirrorDeleted, *metadata.MirrorTopicChanged:
		return []string{"mirror"}
	}
	return []string{"name"}
}

// whoWasFaster returns the error for an outdated rollback plan. It names the changes that invalidated the plan.
func (rb *Rollbacks) whoWasFaster(ctx context.Context, r *Rollback, s *rollbackScope) error {
	if err := rb.propose(ctx, "roll back", func(*draft) error { return nil }); err != nil { // until the changes are committed
		return err
	}
	head := rb.log.Image()
	concerned := []*metadata.Changes{s.changes(head)}
	if s.fixed == nil && r.At >= s.before.Offset() && r.At <= head.Offset() {
		shown, err := rb.history.PastImage(ctx, r.At)
		if err != nil {
			return err
		}
		concerned = append(concerned, s.changes(shown))
	}
	const most = 3
	var who []string
	more := 0
	err := rb.readHistory(ctx, max(r.At+1, s.from), head.Offset(), func(e *metalog.Entry) bool {
		by := metadata.EventAuthor(e.Payload)
		if by.IsCluster() {
			return true
		}
		ev, err := metadata.DecodeEvent(e.Payload)
		if err != nil || !slices.ContainsFunc(concerned, func(ch *metadata.Changes) bool { return ch.Concerns(ev.Key()) }) {
			return true
		}
		if len(who) == most {
			more++
			return true
		}
		who = append(who, fmt.Sprintf("%s changed %s of %s (offset %d)", by, strings.Join(changedFields(ev), ", "), strings.TrimPrefix(ev.Key(), "config/"), e.Offset))
		return true
	})
	if err != nil {
		return err
	}
	text := strings.Join(who, "; ")
	switch {
	case more > 0:
		text += fmt.Sprintf("; and %d more changes", more)
	case text == "":
		text = "the cluster itself has changed entities in the plan"
	}
	return refuse(ErrRollbackOutdated, "Nothing was changed, because the plan is outdated: %s.", text)
}
