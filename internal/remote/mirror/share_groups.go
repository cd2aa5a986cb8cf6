package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// shareTimeout bounds how long reading the share groups delays a round.
	shareTimeout = 10 * time.Second
	// maxShareStarts bounds the start offsets of one read, and parallelShares the groups that are stored at a time.
	maxShareStarts = 500_000
	parallelShares = 16
	// maxShareWarnings bounds the warnings of one cut-over, and maxSeekBytes the commands in one of them.
	maxShareWarnings = 500
	maxSeekBytes     = 16 << 10
)

// shareGroup is a share group on the source.
type shareGroup struct {
	id      string
	members bool
	offsets []source.Committed
	err     error // why they could not be read
}

// shareStarts are the start offsets of a share group by local topic and partition. A partition that is left out has none.
type shareStarts map[uuid.UUID]map[int32]int64

// shareGroups is what a runner knows about the share groups of the source (X24).
type shareGroups struct {
	// read is from the running round, and stored has what last rounds have copied. They belong to whoever has the runner's turn.
	read   []shareGroup
	stored map[string]shareStarts

	mu sync.Mutex // guards known, whose values are replaced and never changed
	// known has the offsets of the last completed round. It is nil until the source has listed its groups, and so is the value of a group
	// that was never read.
	known map[string]shareStarts
}

// ShareGroups reads the selected share groups of the latest listing.
func (s *clientReader) ShareGroups(ctx context.Context, selects func(id string) bool) (groups []shareGroup) {
	count := 0
	for _, g := range *cmp.Or(s.listed.Load(), new([]source.Group)) {
		if !g.IsShare() || !selects(g.ID) {
			continue
		}
		offsets, err := s.client().ShareOffsets(ctx, g)
		if count += len(offsets); count > maxShareStarts {
			offsets, err = nil, fmt.Errorf("the share groups have more than %d start offsets", maxShareStarts)
		}
		groups = append(groups, shareGroup{g.ID, g.HasMembers(), offsets, err})
	}
	return groups
}

// readShares reads the share groups for a round. A group that cannot be read does not fail the round; a cut-over names it.
func (r *runner) readShares(ctx context.Context, listed bool) {
	s, mirror := &r.shares, r.o.Image().MirrorByID(r.o.Mirror)
	if mirror == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	if s.read = r.o.Source.ShareGroups(ctx, mirror.SelectsGroup); listed || len(s.read) > 0 {
		r.learnShares(nil)
	}
}

// shareRoundEnded keeps the offsets of a round that is complete: what the groups wrote before reaching them has been copied.
func (r *runner) shareRoundEnded(ctx context.Context) {
	if len(r.shares.read) > 0 && r.machine.Outcome().Err == nil {
		r.learnShares(following(r.partitions(ctx, nil)))
	}
}

// following returns the partitions whose offsets may be copied.
func following(all []round.Partition) map[copied.Partition]round.Partition {
	some := make(map[copied.Partition]round.Partition, len(all))
	for _, p := range all {
		if p.Reported && !p.Halted && !p.Paused {
			some[p.ID()] = p
		}
	}
	return some
}

// learnShares takes the groups and topics of the latest read, and its offsets in these partitions. The others keep their former ones.
func (r *runner) learnShares(partitions map[copied.Partition]round.Partition) {
	s, im := &r.shares, r.o.Image()
	s.mu.Lock()
	defer s.mu.Unlock()
	known := make(map[string]shareStarts, len(s.read))
	for _, g := range s.read {
		if known[g.id] = s.known[g.id]; g.err == nil {
			known[g.id] = r.localStarts(im, g, partitions, s.known[g.id])
		}
	}
	s.known = known
	maps.DeleteFunc(s.stored, func(id string, _ shareStarts) bool { _, ok := known[id]; return !ok })
}

// localStarts returns the starts of a group in the mirror's topics: capped at the end in these partitions, and otherwise the former ones.
func (r *runner) localStarts(im *metadata.Image, g shareGroup, partitions map[copied.Partition]round.Partition, former shareStarts) shareStarts {
	starts := shareStarts{}
	for _, o := range g.offsets {
		t := im.ClientTopic(o.Topic)
		if t == nil || !t.AwaitsCutOver() || t.Mirror.MirrorID != r.o.Mirror {
			continue
		}
		if starts[t.ID] == nil {
			starts[t.ID] = map[int32]int64{}
		}
		if p, ok := partitions[copied.Partition{Topic: t.ID, Index: o.Partition}]; ok && o.Offset >= 0 {
			starts[t.ID][o.Partition] = min(max(o.Offset, p.Start), p.Committed)
		} else if offset, had := former[t.ID][o.Partition]; had && !ok {
			starts[t.ID][o.Partition] = offset
		}
	}
	return starts
}

// copyShares stores the start offsets that a last round has read, and returns the warnings for the operator. The caller has the turn.
func (r *runner) copyShares(ctx context.Context, ids []uuid.UUID) []string {
	s := &r.shares
	if len(s.read) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	im, topics, partitions := r.o.Image(), r.topics(ids), following(r.partitions(ctx, ids))
	if s.stored == nil {
		s.stored = map[string]shareStarts{}
	}
	warnings, turns := make([][]string, len(s.read)), make(chan struct{}, parallelShares)
	var wg sync.WaitGroup
	for i, g := range s.read {
		if g.err != nil {
			warnings[i] = seekWarnings(g.id, "its position cannot be read: "+g.err.Error(), s.lastKnown()[g.id], topics)
			continue
		}
		if s.stored[g.id] == nil {
			s.stored[g.id] = shareStarts{}
		}
		c := shareCopy{shareGroup: g, starts: r.localStarts(im, g, partitions, nil), stored: s.stored[g.id]}
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			warnings[i] = c.run(ctx, r.o.Offsets, topics, partitions)
		})
	}
	wg.Wait()
	return boundShareWarnings(slices.Concat(warnings...))
}

// shareCopy is the copy of one group in a last round.
type shareCopy struct {
	shareGroup
	starts, stored shareStarts
}

// run stores the group's starts in the topics, and returns its warnings.
func (c *shareCopy) run(ctx context.Context, to Coordinators, topics []*metadata.Topic, partitions map[copied.Partition]round.Partition) (warnings []string) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *metadata.Topic) bool { return c.starts[t.ID] == nil })
	var all []group.ShareStart
	unset := map[uuid.UUID][]int32{}
	for _, t := range topics {
		for n := range int32(len(t.Partitions)) {
			id := copied.Partition{Topic: t.ID, Index: n}
			offset, ok := c.starts[t.ID][n]
			if p, reported := partitions[id]; !ok && reported && p.Start == p.Committed { // all ways to begin in an empty partition are equal
				offset, ok, c.starts[t.ID][n] = p.Start, true, p.Start
			}
			if !ok {
				unset[t.ID] = append(unset[t.ID], n)
				continue
			}
			start := group.ShareStart{Partition: id, Offset: offset, Replaces: share.NoOffset}
			if earlier, ok := c.stored[t.ID][n]; ok {
				start.Replaces = earlier
			}
			all = append(all, start)
		}
	}
	if c.members && len(topics) > 0 {
		warnings = append(warnings, fmt.Sprintf("share group %.200q has members on the source; what they finish from now on is delivered again here", c.id))
	}
	own := map[uuid.UUID][]int32{}
	if len(all) > 0 {
		kept, err := to.StoreShare(ctx, c.id, all)
		if err != nil {
			return append(warnings, seekWarnings(c.id, err.Error(), c.starts, topics)...)
		}
		for _, s := range all {
			if c.stored[s.Topic] == nil {
				c.stored[s.Topic] = map[int32]int64{}
			}
			c.stored[s.Topic][s.Index] = s.Offset
		}
		for _, p := range kept {
			own[p.Topic] = append(own[p.Topic], p.Index)
			delete(c.stored[p.Topic], p.Index)
		}
		if len(kept) < len(all) {
			warnings = append(warnings, fmt.Sprintf("share group %.200q has got its start offsets from the source, but not its settings", c.id))
		}
	}
	for _, t := range topics {
		if len(own[t.ID]) > 0 {
			warnings = append(warnings, seekWarning(c.id, "it has a position of its own here", t.Name, own[t.ID], c.starts[t.ID]))
		}
		if len(unset[t.ID]) > 0 {
			warnings = append(warnings, seekWarning(c.id, "the source has none for some partitions", t.Name, unset[t.ID], nil))
		}
	}
	return warnings
}

func (s *shareGroups) lastKnown() map[string]shareStarts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known
}

// shareFailover returns what the operator has to do for share groups when these topics fail over.
func shareFailover(watches map[uuid.UUID]*watch, topics []*metadata.Topic) (warnings []string) {
	byMirror := map[uuid.UUID][]*metadata.Topic{}
	for _, t := range topics {
		byMirror[t.Mirror.MirrorID] = append(byMirror[t.Mirror.MirrorID], t)
	}
	unknown := false
	for mirror, some := range byMirror {
		var known map[string]shareStarts
		if w := watches[mirror]; w != nil {
			known = w.rounds.shares.lastKnown()
		}
		unknown = unknown || known == nil
		for id, starts := range known {
			warnings = append(warnings, seekWarnings(id, "a failover copies none", starts, some)...)
		}
	}
	slices.Sort(warnings)
	if warnings = boundShareWarnings(warnings); unknown {
		warnings = append(warnings, "it is not known whether the source has share groups; they skip records unless you set their start offsets "+
			"before they start: chronikctl group seek --help")
	}
	return warnings
}

func boundShareWarnings(all []string) []string {
	if len(all) <= maxShareWarnings {
		return all
	}
	return append(all[:maxShareWarnings], fmt.Sprintf("and %d more warnings about share groups", len(all)-maxShareWarnings))
}

// seekWarnings returns a seekWarning for each of the topics that a group reads. starts is nil if these are unknown.
func seekWarnings(id, why string, starts shareStarts, topics []*metadata.Topic) (warnings []string) {
	if starts == nil {
		return []string{fmt.Sprintf("share group %.200q does not get its position from the source (%s) and may skip records; "+
			"for each TOPIC that it reads, run before it starts: %s", id, why, seekCommand(id, "TOPIC", "start"))}
	}
	for _, t := range topics {
		if starts[t.ID] != nil {
			all := make([]int32, len(t.Partitions))
			for n := range all {
				all[n] = int32(n)
			}
			warnings = append(warnings, seekWarning(id, why, t.Name, all, starts[t.ID]))
		}
	}
	return warnings
}

// seekWarning gives the commands that set a group to offsets in some partitions of a topic, or to the start where it has none.
func seekWarning(id, why, topic string, partitions []int32, offsets map[int32]int64) string {
	var positions, commands []string
	at := map[string][]string{}
	for _, n := range partitions {
		to := "start"
		if offset, ok := offsets[n]; ok {
			to = strconv.FormatInt(offset, 10)
		}
		if at[to] == nil {
			positions = append(positions, to)
		}
		at[to] = append(at[to], strconv.Itoa(int(n)))
	}
	for _, to := range positions {
		commands = append(commands, seekCommand(id, topic+":"+strings.Join(at[to], ","), to))
	}
	text := strings.Join(commands, " && ")
	if len(text) > maxSeekBytes {
		text = seekCommand(id, topic, "start")
	}
	return fmt.Sprintf("share group %.200q does not get its position in %s from the source (%s) and may skip records; while it is stopped, run: %s",
		id, topic, why, text)
}

func seekCommand(id, selection, to string) string {
	if strings.HasPrefix(id, "group/") { // the command removes this prefix once
		id = "group/" + id
	}
	return fmt.Sprintf("chronikctl group seek --type share --to %s --yes -- %s %s", shellword.Quote(to), shellword.Quote(id), shellword.Quote(selection))
}
