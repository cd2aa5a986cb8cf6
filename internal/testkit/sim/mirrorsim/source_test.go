package mirrorsim

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The topics of the source, in alphabetical order.
const (
	inTopic    = "in"
	outTopic   = "out"
	tableTopic = "table" // compacted
	youngTopic = "young" // created during some runs
)

const (
	sourceCluster   = "source"
	deleteRetention = "delete.retention.ms"
)

var errNoAnswer = errors.New("no answer")

type sourceTopic struct {
	name       string
	id         uuid.UUID
	logs       []*sourceLog
	settings   map[string]string // never changed in place
	settingsMs int64
	deleted    bool
}

type deletion struct {
	topic uuid.UUID
	ms    int64
}

type sourceGroup struct {
	offsets  map[round.Name]int64
	unstable round.Name // the partition whose offset is in an open transaction, if any
}

// source is the cluster that is copied.
type source struct {
	w      *world
	topics []*sourceTopic
	gone   []deletion
	groups map[string]*sourceGroup
	acls   []metadata.ACL // never changed in place

	lost        bool
	downUntilMs int64
	connection  uint64
	stopMs      int64 // when its clients stop

	// For the checker.
	served        map[string]*sourceBatch // every form that a batch has had, by its bytes after the leader epoch
	rewrites      int                     // unclean elections and recreations
	rewritten     map[string]bool         // their topics
	transformedMs int64                   // when the application last committed
}

func newSource(w *world) *source {
	s := &source{w: w, stopMs: math.MaxInt64, served: map[string]*sourceBatch{}, rewritten: map[string]bool{},
		groups: map[string]*sourceGroup{application: {offsets: map[round.Name]int64{}}, readers: {offsets: map[round.Name]int64{}}}}
	s.topics = []*sourceTopic{s.newTopic(inTopic, "delete", w.between(1, 2)), s.newTopic(outTopic, "delete", w.between(1, 2)),
		s.newTopic(tableTopic, pick(&w.schedule, []string{"compact", "compact", "compact,delete"}), 1)}
	for range 5 {
		s.changeACL()
	}
	s.startClients()
	for _, f := range []struct {
		percent      int
		fromMs, toMs int64
		do           func()
	}{
		{60, 400, 2000, func() { s.anyLog().elect() }},
		{10, 1500, 5000, func() { s.anyLog().electUnclean() }},
		{75, 200, 900, func() { s.topic(tableTopic).logs[0].clean() }},
		{45, 400, 2000, s.retain},
		{40, 500, 3000, func() { s.connection++ }},
		{30, 3000, 9000, func() { s.downUntilMs, s.connection = w.until(5000), s.connection+1 }},
		{7, 3000, 9000, s.recreate},
		{20, 2000, 6000, s.grow},
		{30, 1000, 4000, s.changeSettings},
		{30, 300, 2000, s.changeACL},
		{2, 4000, 9000, s.produceUncopyable},
	} {
		w.sometimes(f.percent, f.fromMs, f.toMs, f.do)
	}
	return s
}

func (s *source) newTopic(name, policy string, partitions int64) *sourceTopic {
	t := &sourceTopic{name: name, settings: map[string]string{config.CleanupPolicy: policy, config.RetentionMs: "-1", config.RetentionBytes: "-1",
		deleteRetention: strconv.FormatInt(s.w.deleteRetentionMs, 10), config.MinInsyncReplicas: "7"}}
	if s.w.topicIDs {
		t.id = s.w.newID()
	}
	for range partitions {
		s.addLog(t)
	}
	return t
}

func (s *source) addLog(t *sourceTopic) {
	t.logs = append(t.logs, &sourceLog{w: s.w, topic: t, name: round.Name{Topic: t.name, Index: int32(len(t.logs))}, open: map[int64]int64{},
		epoch: pick(&s.w.schedule, []int32{0, 0, 7, 3 << 20})})
}

func (s *source) exists() bool    { return !s.lost }
func (s *source) reachable() bool { return !s.lost && s.w.now >= s.downUntilMs }

// topic returns the latest topic with a name, which may be deleted, or nil.
func (s *source) topic(name string) *sourceTopic {
	if i := slices.IndexFunc(s.topics, func(t *sourceTopic) bool { return t.name == name }); i >= 0 {
		return s.topics[i]
	}
	return nil
}

func (s *source) log(name round.Name) *sourceLog {
	if t := s.topic(name.Topic); t != nil && int(name.Index) < len(t.logs) {
		return t.logs[name.Index]
	}
	return nil
}

func (s *source) logs() (all []*sourceLog) {
	for _, t := range s.topics {
		all = append(all, t.logs...)
	}
	return all
}

func (s *source) anyLog() *sourceLog {
	if s.w.focus != "" && s.w.chance(75) {
		return s.topic(s.w.focus).logs[0]
	}
	return pick(&s.w.schedule, pick(&s.w.schedule, s.topics).logs)
}

func (s *source) remember(b *sourceBatch) { s.served[string(b.bytes[positionMagic:])] = b }

// rewrite records that a log has lost its batches from an offset on.
func (s *source) rewrite(l *sourceLog, from int64) {
	s.rewrites++
	s.rewritten[l.name.Topic] = true
	for _, b := range s.served {
		if b.log == l && b.base >= from && b.lostIn == 0 {
			b.lostIn = s.rewrites
		}
	}
}

// retain is retention, or a DeleteRecords. Only the application deletes its input.
func (s *source) retain() {
	if l := s.anyLog(); l.name.Topic != inTopic && l.topic.settings[config.CleanupPolicy] != "compact" {
		to := s.w.between(l.start, l.end+3)
		if p := s.w.part(l.name); p != nil && s.w.chance(50) { // close to the end of the copy
			to = p.committedEnd() + s.w.between(0, 3)
		}
		l.deleteRecords(to)
	}
}

// recreate deletes a topic, and nearly always creates it again. That ends all connections, which stands for the error that a fetcher gets
// in between.
func (s *source) recreate() {
	w, i := s.w, s.w.rng.IntN(len(s.topics))
	old := s.topics[i]
	if old.deleted {
		return
	}
	w.note("source deletes a topic")
	old.deleted, s.gone, s.connection = true, append(s.gone, deletion{old.id, w.now}), s.connection+1
	for _, l := range old.logs {
		s.rewrite(l, 0)
		l.wake()
		for _, g := range s.groups {
			delete(g.offsets, l.name)
		}
	}
	if w.chance(85) {
		w.after(w.until(1500)-w.now, func() {
			s.topics[i] = s.newTopic(old.name, old.settings[config.CleanupPolicy], int64(len(old.logs)))
		})
	}
}

// grow adds a topic or a partition.
func (s *source) grow() {
	if t := pick(&s.w.schedule, s.topics); s.topic(youngTopic) == nil && s.w.chance(30) {
		s.topics = append(s.topics, s.newTopic(youngTopic, "delete", 1))
	} else if t.name != tableTopic && len(t.logs) < 3 && !t.deleted {
		s.w.note("source adds a partition")
		s.addLog(t)
	}
}

func (s *source) changeSettings() {
	t := pick(&s.w.schedule, s.topics)
	t.settings, t.settingsMs = maps.Clone(t.settings), s.w.now
	t.settings[config.RetentionMs] = strconv.FormatInt(s.w.now, 10)
}

func (s *source) changeACL() {
	a := s.w.randomACL()
	if slices.Contains(s.acls, a) || len(s.acls) > 5 {
		i := s.w.rng.IntN(len(s.acls))
		s.acls = slices.Delete(slices.Clone(s.acls), i, i+1)
	} else {
		s.acls = append(slices.Clip(s.acls), a)
	}
}

func (s *source) describe(name round.Name) (copier.Source, bool) {
	l := s.log(name)
	if l == nil || l.topic.deleted {
		return copier.Source{ClusterID: sourceCluster, Missing: true}, s.reachable()
	}
	return copier.Source{ClusterID: sourceCluster, TopicID: l.topic.id, LeaderEpoch: l.epoch}, l.available()
}

// positions are the answer to a ListOffsets for whole topics. err says why some are missing.
type positions struct {
	found []round.Position
	err   error
}

// positions lists offsets of the topics that still have their pinned ids.
func (s *source) positions(topics []*metadata.Topic, timestamp int64) (p positions) {
	for _, here := range topics {
		t := s.topic(here.Name)
		for _, l := range t.logs {
			if offset, ok := l.list(timestamp); ok && t.id == here.Mirror.SourceID {
				p.found = append(p.found, round.Position{Name: l.name, Offset: offset})
			} else {
				p.err = errNoAnswer
			}
		}
	}
	return p
}

// offsets returns the stable offsets of all groups.
func (s *source) offsets() (groups []round.Group) {
	logs := s.logs()
	for _, id := range []string{application, readers} {
		g := round.Group{ID: id, Members: s.clientsRun()}
		for _, l := range logs {
			offset, exists := s.groups[id].offsets[l.name]
			if !exists {
				offset = -1
			}
			if unstable := s.groups[id].unstable == l.name; exists || unstable {
				g.Offsets = append(g.Offsets, round.Offset{Name: l.name, Offset: offset, Unstable: unstable})
			}
		}
		if s.w.fault(s.w.listingFailsPercent / 4) {
			g.Offsets, g.Err = nil, errNoAnswer
		}
		groups = append(groups, g)
	}
	return groups
}
