package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// maxSentences bounds each list of obstacles or warnings that the director writes.
const maxSentences = 20

// planTimeout bounds the read of the source for the plan of a promotion.
const planTimeout = 3 * time.Second

// sentences collects obstacles or warnings.
type sentences struct {
	first []string
	more  int
}

func (s *sentences) add(format string, args ...any) {
	if len(s.first) == maxSentences {
		s.more++
		return
	}
	s.first = append(s.first, fmt.Sprintf(format, args...))
}

func (s *sentences) list() []string {
	if s.more > 0 {
		return append(s.first, fmt.Sprintf("and %d more", s.more))
	}
	return s.first
}

// CutOver plans, begins or reports a promotion or a failover. The metadata alone says how far steps 1 to 3 of X14 are, so the request
// can be repeated with any controller.
func (d *Director) CutOver(ctx context.Context, req *chronikapi.CutOverMirrorRequest) (*chronikapi.CutOverMirrorResponse, error) {
	surveyor, watches, err := d.current()
	if err != nil {
		return nil, err
	}
	im := d.image()
	topics, err := cutOverTopics(im, req)
	if err != nil {
		return nil, err
	}
	resp := &chronikapi.CutOverMirrorResponse{Mirror: req.Mirror}
	if req.Mirror == "" {
		resp.Mirror = topics[0].Mirror.MirrorName
	}
	var deleted []string
	if m := im.Mirror(req.Mirror); !req.Failover && len(req.Topics) == 0 && watches[m.ID] != nil {
		topics, deleted = watches[m.ID].withoutDeleted(topics)
	}
	switch open := awaiting(topics); {
	case req.ValidateOnly:
		resp.State = chronikapi.CutOverPlanned
		if !req.Failover && len(open) > 0 {
			watches[open[0].Mirror.MirrorID].planPromotion(ctx, req.Topics, open, resp)
		}
	case req.Failover && req.Abandon:
		return nil, refuse(ErrInvalid, "A failover cannot be abandoned.")
	case req.Failover && len(open) > 0:
		if err := firstError(d.o.Controller.CloseMirrorTopics(ctx, idsOf(open), metadata.CutOverFailover)); err != nil {
			return nil, err
		}
		d.o.Logger.Warn("mirror failover begins", "mirror", resp.Mirror, "topics", len(open))
	case !req.Failover:
		w, err := d.watchOf(im.Mirror(req.Mirror))
		if err != nil {
			return nil, err
		}
		if err := w.promote(ctx, req, open, resp); err != nil {
			return nil, err
		}
		w.addFirstACLs(topics, resp)
		resp.Warnings = append(resp.Warnings, leftBehind(w.observed().report, req.Topics)...)
	}
	s, err := surveyor.take(ctx)
	if err != nil {
		return nil, err
	}
	s.reportCutOver(topics, resp)
	if req.ValidateOnly {
		s.plan(req.Failover, watches, resp)
	}
	if req.ValidateOnly && req.Failover {
		resp.Warnings = append(resp.Warnings, shareFailover(watches, awaiting(topics))...)
	}
	resp.Warnings = append(resp.Warnings, deleted...)
	d.judgeCutOver(s, watches, req, resp)
	return resp, nil
}

// cutOverTopics returns the topics of a request, also those whose cut-over has begun.
func cutOverTopics(im *metadata.Image, req *chronikapi.CutOverMirrorRequest) ([]*metadata.Topic, error) {
	if err := checkVersion(im); err != nil {
		return nil, err
	}
	if req.Failover && req.Mirror == "" && len(req.Topics) > 0 { // X17
		return namedTopics(im, nil, req.Topics)
	}
	m, err := findMirror(im, req.Mirror)
	if err != nil {
		return nil, err
	}
	if len(req.Topics) == 0 {
		return slices.Collect(im.MirrorTopics(m.ID)), nil
	}
	return namedTopics(im, m, req.Topics)
}

// reportCutOver lists the topics with their present states. Unless the response has a state, it says whether steps 2 and 3 are done.
func (s *survey) reportCutOver(topics []*metadata.Topic, resp *chronikapi.CutOverMirrorResponse) {
	var obstacles sentences
	for _, asked := range topics {
		t := s.image.ClientTopicByID(asked.ID)
		if t == nil {
			obstacles.add("%s was deleted", asked.Name)
			continue
		}
		resp.Topics = append(resp.Topics, chronikapi.CutOverTopic{Topic: t.Name, State: s.topicState(t), Lag: none, AgeMs: none, OpenTransactions: none})
		for n, p := range t.Partitions {
			if k := s.of(t, n); p.ReadOnly() {
				obstacles.add("partition %d of %s %s", n, t.Name, closingObstacle(p, &k))
			}
		}
	}
	if resp.State != "" {
		return
	}
	resp.State = chronikapi.CutOverDone
	if resp.Obstacles = obstacles.list(); len(resp.Obstacles) > 0 {
		resp.State = chronikapi.CutOverClosing
	}
}

// closingObstacle says why a partition has no cut-over yet.
func closingObstacle(p *metadata.Partition, k *known) string {
	switch {
	case p.Leader == metadata.NoLeader:
		return "has no leader"
	case !k.current:
		return fmt.Sprintf("waits for its leader, node %d", p.Leader)
	case k.End > k.HighWatermark:
		return fmt.Sprintf("waits for its replicas; %d of %d are in sync", len(p.ISR), len(p.Replicas))
	case k.Error != "":
		return "waits: " + k.Error
	}
	return "is becoming writable"
}

// plan adds to a response what is known about the loss in a failover (X13), and about the mirror as a whole.
func (s *survey) plan(failover bool, watches map[uuid.UUID]*watch, resp *chronikapi.CutOverMirrorResponse) {
	var notes sentences
	seen := map[*watch]bool{nil: true}
	for i := range resp.Topics {
		t := s.image.ClientTopic(resp.Topics[i].Topic)
		if !t.AwaitsCutOver() {
			continue
		}
		if w := watches[t.Mirror.MirrorID]; !seen[w] {
			seen[w] = true
			w.planNotes(s.at, failover, &notes)
			if failover && endsACLsOfOthers(s.image, t, resp.Topics) {
				notes.add("afterwards no ACLs are copied, also for the other topics of mirror %s", t.Mirror.MirrorName)
			}
		}
		s.lastKnown(t, &resp.Topics[i])
		_, damaged := s.damaged(t)
		resp.Topics[i].Damaged = sumKnown(damaged, discarded(t))
	}
	if failover {
		resp.Warnings = notes.list()
	} else {
		resp.Obstacles = notes.list()
	}
}

// lastKnown sums up what the leaders of a topic have last heard from the source.
func (s *survey) lastKnown(t *metadata.Topic, out *chronikapi.CutOverTopic) {
	for n := range t.Partitions {
		k := s.of(t, n)
		if k.reported() {
			out.OpenTransactions = sumKnown(max(out.OpenTransactions, 0), k.OpenTransactions)
		}
		if !k.sourceAt.IsZero() {
			lag := max(0, k.sourceEnd-k.End) // step 2 commits the whole log
			out.Lag, out.AgeMs = sumKnown(max(out.Lag, 0), lag), max(out.AgeMs, ageMs(s.at, k.sourceAt))
		} else {
			out.UnknownPartitions++
		}
	}
}

// planPromotion reads the source's groups for a plan, because the rounds may be waiting. If that fails, the plan is made from
// the last read. w is nil for a mirror that was created a moment ago.
func (w *watch) planPromotion(ctx context.Context, named []string, open []*metadata.Topic, resp *chronikapi.CutOverMirrorResponse) {
	if w == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	resp.Warnings = append(resp.Warnings, leftBehind(w.observed().report, named)...)
	if err := w.rounds.readGroups(ctx, idsOf(open), func([]round.Group) {}); err != nil {
		resp.Warnings = append(resp.Warnings, "cannot read the groups on the source now: "+text(err))
	}
}

// planNotes adds what concerns the mirror as a whole to a plan.
func (w *watch) planNotes(now time.Time, failover bool, notes *sentences) {
	seen, read := w.observed(), w.rounds.Status().Read
	if !failover {
		if seen.sourceErr != nil {
			notes.add("%v", seen.sourceErr)
		}
		return
	}
	if seen.source() == chronikapi.SourceReachable {
		notes.add("the source answered %v ago; if it still runs, promote loses nothing", now.Sub(seen.answered).Round(time.Second))
	}
	if read.IsZero() {
		notes.add("it is not known when group offsets were last copied; consumers may read records again")
	} else {
		notes.add("group offsets were last read %v ago; consumers repeat what they have read since", now.Sub(read).Round(time.Second))
	}
}
