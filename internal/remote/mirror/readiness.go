package mirror

import (
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// outdatedAfter is the age from which an observation of the source's groups is no longer presented as current.
	outdatedAfter = 3 * roundInterval
	// divergedFor is how long a protected group counts as advancing on the source after its last commit there.
	divergedFor = time.Hour
	// stallPatience is how long a partition may hold up the rounds before it is named (X25).
	stallPatience = 10 * time.Second
)

// readiness says what stands between some topics of one mirror and their clients' move (X22). A sentence names a group only as
// `group "id"`, by which the Kafka server hides it from those who may not describe it.
type readiness struct {
	obstacles []string        // what a promotion would wait for
	groups    []string        // warnings about groups; a running promotion makes its own, from its last round
	access    []string        // warnings about clients that this cluster would refuse
	stall     []string        // what holds up the rounds
	diverged  map[string]bool // protected groups that advance on the source
}

// judge returns the readiness of topics from what has been observed, and asks nobody. w is nil if their mirror is gone, or very new.
func (d *Director) judge(s *survey, w *watch, topics []*metadata.Topic) readiness {
	var obstacles sentences
	var names []string
	copied := map[string]bool{}
	for _, t := range topics {
		if names = append(names, t.Name); t.AwaitsCutOver() {
			copied[t.Name] = true
			s.judgeDamage(t, &obstacles)
			s.judgeTopic(t, d.interval(quietTime), &obstacles)
		}
	}
	var access findings
	d.checkLocalAccess(names, &access, s.image)
	var r readiness
	if w != nil && len(copied) > 0 {
		rounds := w.rounds.Status()
		w.judgeUsers(s.image, names, &access)
		w.judgeGroups(s.at, copied, rounds.Groups, &r, &obstacles)
		r.groups = append(r.groups, shareGroupsIn(topics, w.rounds.shares.lastKnown())...)
		r.stall = stallOf(&rounds.Status)
	}
	r.obstacles, r.access = obstacles.list(), access.sentences()
	return r
}

// judgeTopic adds the obstacles that the leaders of a topic have reported.
func (s *survey) judgeTopic(t *metadata.Topic, quiet time.Duration, obstacles *sentences) {
	var last chronikapi.CutOverTopic
	s.lastKnown(t, &last)
	switch {
	case t.Halted():
		obstacles.add("%s has halted, and lacks what the source has got since", t.Name)
		return
	case t.Mirror.State == metadata.MirrorPaused:
		obstacles.add("%s is paused, and lacks what the source has got since", t.Name)
		return
	case last.OpenTransactions > 0:
		obstacles.add("%s has an open transaction", t.Name)
	case last.Lag > 0:
		obstacles.add("%s lacks %d offsets", t.Name, last.Lag)
	case last.UnknownPartitions > 0:
		obstacles.add("the source's end is not known for %s of %s", plural(int(last.UnknownPartitions), "partition"), t.Name)
	}
	for n := range t.Partitions {
		if k := s.of(t, n); s.at.Sub(k.grew.found) < quiet {
			obstacles.add("topic %s has got records on the source in the last %v: stop its producers", t.Name, k.grew.within(s.at))
			return
		}
	}
	for n := range t.Partitions {
		if k := s.of(t, n); !k.sourceAt.IsZero() && k.sourceAt.Sub(k.watchedSince) < quiet {
			obstacles.add("%s has not been watched for long enough to tell whether its producers have stopped", t.Name)
			return
		}
	}
}

// judgeGroups adds what the last read of the source's groups and the last round have found in the copied topics.
func (w *watch) judgeGroups(now time.Time, copied map[string]bool, stored []round.GroupStatus, r *readiness, obstacles *sentences) {
	seen := w.rounds.activity.Load()
	if seen == nil {
		r.groups = []string{"the groups on the source have not been read yet"}
		return
	}
	var warnings sentences
	members := "still has members on the source"
	if age := now.Sub(seen.at); age > outdatedAfter {
		warnings.add("the groups on the source were last read %v ago", age.Round(time.Second))
		members = "had members on the source then"
	}
	if seen.truncated {
		warnings.add("the source has too many groups to watch them all for commits")
	}
	groups := seen.groupsIn(copied)
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		g := groups[id]
		switch {
		case g.err != nil:
			obstacles.add("cannot read the offsets of group %q: %v", id, g.err)
		case g.unstable:
			obstacles.add("group %q has offsets in a transaction that is open on the source", id)
		case now.Sub(g.committed.found) < w.d.interval(quietTime):
			obstacles.add("group %q has committed new offsets on the source in the last %v: stop its consumers", id, g.committed.within(now))
		}
		if g.members {
			warnings.add("group %q %s", id, members)
		}
	}
	r.diverged = map[string]bool{}
	var concerned []round.GroupStatus
	for _, status := range stored {
		if g, ok := groups[status.ID]; ok {
			concerned = append(concerned, status)
			// Earlier commits were copied: a group that has moved early, as the guide says, has only those.
			since := w.rounds.created.Add(time.Duration(status.ProtectedMs) * time.Millisecond)
			r.diverged[status.ID] = status.State.Protected() && !g.committed.found.Before(since) && now.Sub(g.committed.found) < divergedFor
		}
	}
	r.groups = append(warnings.list(), promotion.NotCopied(concerned)...)
}

// shareGroupsIn names the share groups that read some of the topics on the source.
func shareGroupsIn(topics []*metadata.Topic, known map[string]shareStarts) []string {
	var warnings sentences
	for _, id := range slices.Sorted(maps.Keys(known)) {
		if slices.ContainsFunc(topics, func(t *metadata.Topic) bool { return known[id][t.ID] != nil }) {
			warnings.add("share group %.200q must be stopped on the source too, and its settings are not copied", id)
		}
	}
	return warnings.list()
}

// stallOf names the partition that has held up the offsets of all groups for longest (X25).
func stallOf(rounds *round.Status) []string {
	if len(rounds.Waiting) == 0 || rounds.WaitedMs < stallPatience.Milliseconds() {
		return nil
	}
	var s sentences
	s.add("the offsets of all groups have waited %v for %s; they wait for %s, each for at most 15 minutes",
		(time.Duration(rounds.WaitedMs) * time.Millisecond).Round(time.Second), rounds.Cause, plural(len(rounds.Waiting), "partition"))
	return s.list()
}

// judgeCutOver adds the readiness of its topics to a response. Only a plan gets obstacles: a running promotion has its own, and a
// failover waits for none (X13), so its plan has them as warnings.
func (d *Director) judgeCutOver(s *survey, watches map[uuid.UUID]*watch, req *chronikapi.CutOverMirrorRequest, resp *chronikapi.CutOverMirrorResponse) {
	var order []*watch
	topics := map[*watch][]*metadata.Topic{}
	for i := range resp.Topics {
		t := s.image.ClientTopic(resp.Topics[i].Topic)
		resp.Topics[i].Locked = len(lockOuts(s.image, t.Name)) > 0 && d.o.EnforcesACLs()
		w := watches[t.Mirror.MirrorID]
		if !req.ValidateOnly && resp.Topics[i].State == chronikapi.MirrorPromoted {
			resp.Topics[i].Lag = s.missing(w, t)
		}
		if topics[w] == nil {
			order = append(order, w)
		}
		topics[w] = append(topics[w], t)
	}
	for _, w := range order {
		if !req.Failover && slices.ContainsFunc(topics[w], (*metadata.Topic).AwaitsCutOver) && endsACLsOfOthers(s.image, topics[w][0], resp.Topics) {
			resp.Warnings = append(resp.Warnings, "afterwards no ACLs are copied, also for the mirror's other topics, because the upgrade is not finalized")
		}
		switch r := d.judge(s, w, topics[w]); {
		case !req.ValidateOnly:
			resp.Warnings = append(resp.Warnings, r.access...)
		case req.Failover:
			resp.Warnings = slices.Concat(resp.Warnings, r.obstacles, r.groups, r.access)
		default:
			resp.Obstacles, resp.Warnings = append(resp.Obstacles, r.obstacles...), slices.Concat(resp.Warnings, r.groups, r.access)
		}
	}
}

// missing returns how many offsets of the source a promoted topic is known to lack, accepted ones too (X23), or none. w may be nil.
func (s *survey) missing(w *watch, t *metadata.Topic) int64 {
	sum := t.Mirror.Growth.Offsets
	if w != nil {
		seen := w.observed()
		sum = seen.growthOf(t).Offsets
	}
	for n := range t.Partitions {
		loss := s.lossOf(t, n)
		sum = sumKnown(sumKnown(sum, loss.Offsets), loss.Discarded)
	}
	if sum == 0 {
		return none
	}
	return sum
}
