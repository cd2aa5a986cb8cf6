package group

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// ShareStart is a start offset that a mirror copies for a share group (X24).
type ShareStart struct {
	copied.Partition
	Offset int64
	// Replaces is the offset of an earlier copy, or share.NoOffset. Any other state in the partition is kept.
	Replaces int64
}

// shareCopyResult is the answer to a call of kind callShare.
type shareCopyResult struct {
	kept  []copied.Partition
	err   string
	retry bool
}

// copyShareStarts stores start offsets of a share group without members, and creates it if necessary. It returns the partitions that keep
// the state that they have here.
func (c *Coordinator) copyShareStarts(ctx context.Context, im *metadata.Image, group string, starts []ShareStart) (kept []copied.Partition, err error) {
	wanted := map[uuid.UUID]bool{}
	for _, s := range starts {
		if t := im.ClientTopicByID(s.Topic); t == nil || t.Partition(s.Index) == nil || !t.Copies(s.Index) || s.Offset < 0 {
			return nil, errors.New("a partition is no longer being copied")
		}
		wanted[s.Topic] = true
	}
	here, err := c.ShareOffsets(ctx, group, func(id uuid.UUID) bool { return wanted[id] })
	if err != nil {
		return nil, err
	}
	var resets []share.Reset
	offsets := map[uuid.UUID]map[int32]int64{}
	for _, s := range starts {
		has := ShareOffset{Start: share.NoOffset}
		if int(s.Index) < len(here[s.Topic]) {
			has = here[s.Topic][s.Index]
		}
		switch {
		case has.Start == s.Offset:
		case has.Start != share.NoOffset && (has.Start != s.Replaces || has.Done > 0):
			kept = append(kept, s.Partition)
		case offsets[s.Topic] == nil:
			t := im.ClientTopicByID(s.Topic)
			offsets[t.ID] = map[int32]int64{s.Index: s.Offset}
			resets = append(resets, share.Reset{Topic: share.Topic{ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions))}, Offsets: offsets[t.ID]})
		default:
			offsets[s.Topic][s.Index] = s.Offset
		}
	}
	if len(resets) == 0 {
		return kept, nil
	}
	return kept, c.ResetShareOffsets(ctx, group, resets)
}

// StoreShare sends start offsets to the coordinator of a share group, and returns the partitions that keep the state that they have here.
// It fails if the group has members, or is of another type. After another error, some offsets may have been stored.
func (c *CopyClient) StoreShare(ctx context.Context, group string, starts []ShareStart) (kept []copied.Partition, err error) {
	retry(ctx, func() bool {
		var im *metadata.Image
		if im, err = c.imageWithTopic(ctx); err != nil {
			return false
		}
		partitions := im.Topic(TopicName).Partitions
		leader := partitions[statelog.PartitionOf(group, int32(len(partitions)))].Leader
		var results []shareCopyResult
		if results, err = call(ctx, c, leader, appendShareStarts(callHeader(callShare, im), group, starts), readShareResult); err != nil {
			return false
		}
		if kept = results[0].kept; results[0].err != "" {
			err = errors.New(results[0].err)
		}
		return !results[0].retry
	})
	return kept, err
}

func appendShareStarts(b []byte, group string, starts []ShareStart) []byte {
	b = kbin.AppendCompactArrayLen(kbin.AppendCompactString(b, group), len(starts))
	for _, s := range starts {
		b = kbin.AppendVarlong(kbin.AppendVarlong(appendPartition(b, s.Partition), s.Offset), s.Replaces)
	}
	return b
}

func readShareStarts(r *codec.Reader) (group string, starts []ShareStart) {
	group = r.CompactString()
	for range r.Array() {
		starts = append(starts, ShareStart{Partition: readPartition(r), Offset: r.Varlong(), Replaces: r.Varlong()})
	}
	return group, starts
}

func appendShareResult(kept []copied.Partition, err error) []byte {
	text := ""
	if errors.Is(err, share.ErrNotEmpty) {
		text = "it has members here"
	} else if err != nil {
		text = fmt.Sprintf("%.500s", err)
	}
	b := kbin.AppendBool(kbin.AppendCompactString(nil, text), err != nil && (statelog.Retriable(err) || errors.Is(err, share.ErrBusy)))
	b = kbin.AppendCompactArrayLen(b, len(kept))
	for _, p := range kept {
		b = appendPartition(b, p)
	}
	return b
}

// readShareResult returns one result.
func readShareResult(r *codec.Reader) []shareCopyResult {
	x := shareCopyResult{err: r.CompactString(), retry: r.Bool()}
	for range r.Array() {
		x.kept = append(x.kept, readPartition(r))
	}
	return []shareCopyResult{x}
}
