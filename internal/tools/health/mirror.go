package health

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Mirror is a chronikapi.MirrorStatus as the tools print it. Numbers that are not known are -1. Texts can come from the source.
type Mirror struct {
	Name            string   `json:"name"`
	Deleted         bool     `json:"deleted"` // only its topics are left, restored from the trash
	Bootstrap       []string `json:"from"`
	SourceClusterID string   `json:"sourceClusterId"`
	Login           bool     `json:"login"`
	TopicPatterns   []string `json:"topicPatterns"`
	GroupPatterns   []string `json:"groupPatterns"`
	StartAt         int64    `json:"startAt"` // Unix milliseconds; -2: earliest, -1: latest
	ACLs            bool     `json:"acls"`    // it was created to copy them
	CopiesACLs      bool     `json:"copiesAcls"`

	Source        string `json:"source"`
	SourceError   string `json:"sourceError,omitempty"`
	SourceAgeMs   int64  `json:"sourceAgeMs"`
	RoundAgeMs    int64  `json:"offsetsAgeMs"`
	RoundError    string `json:"offsetsError,omitempty"`
	SettingsAgeMs int64  `json:"settingsAgeMs"`
	SettingsError string `json:"settingsError,omitempty"`

	MirrorProgress
	Topics         []MirrorTopic `json:"topics"`
	Groups         []MirrorGroup `json:"groups"`
	GroupCount     int64         `json:"groupCount"`
	EqualGroups    int64         `json:"equalGroups"`
	Skipped        []MirrorSkip  `json:"skipped"`
	Excluded       []string      `json:"excluded"`
	ACLDifferences []string      `json:"aclDifferences"`
	Warnings       []string      `json:"warnings"`
	HiddenTopics   int32         `json:"hiddenTopics"`
	HiddenHalted   int32         `json:"hiddenHalted"`
	// Unchecked says which checks of the source fail, and SkippedTopics has the skipped topics that nobody has accepted.
	Unchecked     []string `json:"unchecked,omitempty"`
	SkippedTopics []string `json:"skippedTopics,omitempty"`
	// Access has the differences of X19, also accepted ones.
	Access []MirrorAccess `json:"access,omitempty"`
}

// MirrorProgress is how far the copy of a partition, topic or mirror has come.
type MirrorProgress struct {
	Lag              int64 `json:"lag"`
	BehindMs         int64 `json:"behindMs"`
	AgeMs            int64 `json:"lagAgeMs"`
	BytesPerSecond   int64 `json:"bytesPerSecond"`
	RecordsPerSecond int64 `json:"recordsPerSecond"`
	LeftMs           int64 `json:"leftMs"`
	SkippedOffsets   int64 `json:"skippedOffsets"`
}

// UnknownProgress has no known number.
var UnknownProgress = MirrorProgress{-1, -1, -1, -1, -1, -1, -1}

// MirrorTopic is a topic of a mirror.
type MirrorTopic struct {
	Topic     string `json:"topic"`
	Mirror    string `json:"mirror"`
	State     string `json:"state"`
	Compacted bool   `json:"compacted"`
	MirrorProgress
	PartitionCount int32  `json:"partitionCount"`
	Halted         int32  `json:"halted"`
	Unverified     int32  `json:"unverified"`
	Ignored        int32  `json:"ignored"`
	Error          string `json:"error,omitempty"`
	CutOverMs      int64  `json:"cutOverMs"`
	SourceGrown    int64  `json:"sourceGrown"`
	// Partitions has the halted partitions, or all if they were asked for.
	Partitions []MirrorPartition `json:"partitions"`
	Lost       int64             `json:"lost,omitempty"`       // offsets that the source deleted before they were copied, without accepted ones
	NotWatched bool              `json:"notWatched,omitempty"` // the last check of the source for growth has failed
	Discarded  int64             `json:"discarded,omitempty"`  // copied offsets that were given up as damaged, without accepted ones
	Damaged    int32             `json:"damaged,omitempty"`    // read-only partitions whose leader is damaged
	// AcceptedMissing counts the offsets of the source that the topic lacks, and that an operator has accepted.
	AcceptedMissing int64 `json:"acceptedMissing,omitempty"`
}

// MirrorPartition is a partition of a mirror.
type MirrorPartition struct {
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	State     string `json:"state"`
	SourceEnd int64  `json:"sourceEnd"`
	End       int64  `json:"end"`
	MirrorProgress
	OpenTransactions int64       `json:"openTransactions"`
	Unverified       bool        `json:"unverified"`
	Ignored          bool        `json:"ignored"`
	Error            string      `json:"error,omitempty"`
	Halt             *MirrorHalt `json:"halt,omitempty"`
	CutOverOffset    int64       `json:"cutOverOffset"`
}

// MirrorHalt says why a partition is no longer copied (X8).
type MirrorHalt struct {
	Code   string `json:"code"`
	Text   string `json:"text"`
	Offset int64  `json:"offset"`
	TimeMs int64  `json:"timeMs"`
}

// MirrorGroup says whether the offsets of a group equal the source's.
type MirrorGroup struct {
	Group string `json:"group"`
	State string `json:"state"`
	// Diverged is set if the offsets here are protected, but advance on the source.
	Diverged bool `json:"diverged,omitempty"`
}

// MirrorSkip is a topic, or one of its settings, that is not copied.
type MirrorSkip struct {
	Topic   string `json:"topic"`
	Setting string `json:"setting,omitempty"`
	Reason  string `json:"reason"`
}

// NewMirrors converts the answer of a cluster.
func NewMirrors(all []chronikapi.MirrorStatus) []Mirror { return convert(all, newMirror) }

// NewMirrorSkips converts a list in an answer.
func NewMirrorSkips(all []chronikapi.MirrorSkip) []MirrorSkip {
	return convert(all, func(s *chronikapi.MirrorSkip) MirrorSkip { return MirrorSkip(*s) })
}

func newMirror(m *chronikapi.MirrorStatus) Mirror {
	return Mirror{Name: m.Name, Deleted: m.Deleted, Bootstrap: NotNil(m.Bootstrap), SourceClusterID: m.SourceClusterID, Login: m.Login,
		TopicPatterns: NotNil(m.TopicPatterns), GroupPatterns: NotNil(m.GroupPatterns), StartAt: m.StartAt, ACLs: m.ACLs, CopiesACLs: m.CopiesACLs,
		Source: m.Source, SourceError: m.SourceError, SourceAgeMs: m.SourceAgeMs, RoundAgeMs: m.RoundAgeMs, RoundError: m.RoundError,
		Unchecked: m.Unchecked, SkippedTopics: m.SkippedTopics,
		SettingsAgeMs: m.SettingsAgeMs, SettingsError: m.SettingsError, MirrorProgress: MirrorProgress(m.Progress),
		Access:     convert(m.Access, newMirrorAccess),
		Topics:     convert(m.Topics, func(t *chronikapi.MirrorTopic) MirrorTopic { return newMirrorTopic(m.Name, t) }),
		Groups:     convert(m.Groups, func(g *chronikapi.MirrorGroup) MirrorGroup { return MirrorGroup(*g) }),
		GroupCount: m.GroupCount, EqualGroups: m.EqualGroups, Skipped: NewMirrorSkips(m.Skipped), Excluded: NotNil(m.Excluded),
		ACLDifferences: NotNil(m.ACLDifferences), Warnings: NotNil(m.Warnings), HiddenTopics: m.HiddenTopics, HiddenHalted: m.HiddenHalted}
}

func newMirrorTopic(mirror string, t *chronikapi.MirrorTopic) MirrorTopic {
	return MirrorTopic{Topic: t.Topic, Mirror: mirror, State: t.State, Compacted: t.Compacted, MirrorProgress: MirrorProgress(t.Progress),
		PartitionCount: t.PartitionCount, Halted: t.Halted, Unverified: t.Unverified, Ignored: t.Ignored, Error: t.Error, CutOverMs: t.CutOverMs,
		SourceGrown: t.SourceGrown, Lost: t.Lost, NotWatched: t.NotWatched, Partitions: convert(t.Partitions, newMirrorPartition),
		Discarded: t.Discarded, Damaged: t.Damaged, AcceptedMissing: t.AcceptedMissing}
}

func newMirrorPartition(p *chronikapi.MirrorPartition) MirrorPartition {
	out := MirrorPartition{Partition: p.Partition, Leader: p.Leader, State: p.State, SourceEnd: p.SourceEnd, End: p.End,
		MirrorProgress: MirrorProgress(p.Progress), OpenTransactions: p.OpenTransactions, Unverified: p.Unverified, Ignored: p.Ignored, Error: p.Error,
		CutOverOffset: p.CutOverOffset}
	if p.HaltCode != "" {
		out.Halt = &MirrorHalt{Code: p.HaltCode, Text: p.HaltText, Offset: p.HaltOffset, TimeMs: p.HaltMs}
	}
	return out
}

func convert[From, To any](all []From, f func(*From) To) []To {
	out := make([]To, len(all))
	for i := range all {
		out[i] = f(&all[i])
	}
	return out
}

// NotNil returns a list that JSON shows as [] if it is empty.
func NotNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// Writable reports whether all partitions of the topic are cut over.
func (t *MirrorTopic) Writable() bool {
	return t.State == chronikapi.MirrorPromoted || t.State == chronikapi.MirrorFailedOver
}

// Active reports whether the topic is meant to follow its source now.
func (t *MirrorTopic) Active() bool {
	return !t.Writable() && t.State != chronikapi.MirrorPaused && t.State != chronikapi.MirrorClosing
}

// Topic returns a topic of the mirror, or nil.
func (m *Mirror) Topic(name string) *MirrorTopic {
	if i := slices.IndexFunc(m.Topics, func(t MirrorTopic) bool { return t.Topic == name }); i >= 0 {
		return &m.Topics[i]
	}
	return nil
}

// TopicNames returns the names of the topics that a function accepts.
func (m *Mirror) TopicNames(accept func(*MirrorTopic) bool) []string {
	var names []string
	for i := range m.Topics {
		if accept(&m.Topics[i]) {
			names = append(names, m.Topics[i].Topic)
		}
	}
	return names
}
