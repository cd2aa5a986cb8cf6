package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// groupsPerRead bounds the groups whose offsets in all topics of the source are in memory at once.
const groupsPerRead = 500

// readGroups passes the source's groups to add, in portions: those that it lists, and those that have copied offsets in these topics. The
// error says why some may be missing. A complete read becomes the runner's activity.
func (r *runner) readGroups(ctx context.Context, topics []uuid.UUID, add func([]round.Group)) error {
	mirror := r.o.Image().MirrorByID(r.o.Mirror)
	if mirror == nil {
		return errors.New("the mirror was deleted")
	}
	seen := &activity{before: r.activity.Load(), began: time.Now(), groups: map[groupTopic]groupActivity{}}
	members, err := r.listGroups(ctx, topics)
	maps.DeleteFunc(members, func(id string, _ bool) bool { return !mirror.SelectsGroup(id) })
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(members)), groupsPerRead) {
		groups, timeout := r.readOffsets(ctx, ids)
		for i := range groups {
			groups[i].Members = members[groups[i].ID]
		}
		seen.add(mirror, groups)
		if add(groups); timeout != nil { // the other portions would wait as long
			return cmp.Or(err, timeout)
		}
	}
	if err == nil {
		r.publish(seen)
	}
	return err
}

// listGroups returns the ids to read, and whether each has members on the source.
func (r *runner) listGroups(ctx context.Context, topics []uuid.UUID) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	known, errHere := r.o.Offsets.GroupsWithCopies(ctx, topics)
	listed, err := r.o.Source.Groups(ctx)
	members := make(map[string]bool, len(listed))
	for _, id := range known {
		members[id] = false
	}
	for _, g := range listed {
		members[g.ID] = g.Members
	}
	return members, cmp.Or(err, errHere)
}

// readOffsets reads stable offsets. For those in open transactions it reads the last stable value too: a group that is nearly always in a
// transaction would otherwise never be copied.
func (r *runner) readOffsets(ctx context.Context, ids []string) (groups []round.Group, timeout error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	groups = r.o.Source.Offsets(ctx, ids, true)
	var again []string
	var indexes []int
	for i := range groups {
		if slices.ContainsFunc(groups[i].Offsets, func(o round.Offset) bool { return o.Unstable }) {
			again, indexes = append(again, groups[i].ID), append(indexes, i)
		}
	}
	if len(again) > 0 {
		for k, later := range r.o.Source.Offsets(ctx, again, false) {
			fillUnstable(&groups[indexes[k]], later.Offsets)
		}
	}
	return groups, ctx.Err()
}

// fillUnstable gives the unstable offsets of a group their values. Those that the second read lacks stay unknown.
func fillUnstable(g *round.Group, later []round.Offset) {
	values := make(map[round.Name]round.Offset, len(later))
	for _, o := range later {
		values[o.Name] = o
	}
	for i, o := range g.Offsets {
		if v, ok := values[o.Name]; ok && o.Unstable {
			g.Offsets[i].Offset, g.Offsets[i].Metadata = v.Offset, v.Metadata
		}
	}
}
