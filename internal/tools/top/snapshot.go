package top

import (
	"sort"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// Snapshot is the content of a frame. It is immutable.
type Snapshot struct {
	At     time.Time
	Target string
	Replay bool

	// Status is nil before the first answer. StatusAt and TopicsAt are the times to which status and topics refer.
	Status   *health.Status
	StatusAt time.Time
	TopicsAt time.Time
	Cluster  string // error reading the cluster's status, or ""
	Offsets  string // error reading the topics' offsets, or ""
	Log      string // error reading the metadata log, or ""
	NoLog    bool   // the cluster has no metadata log
	// Unread is the number of partitions whose leader did not report their offsets in the last sample.
	Unread int
	// Behind is the number of committed entries that have not been received, and BehindSince when this began.
	Behind      int64
	BehindSince time.Time

	Rate   float64 // records per second, all user topics
	Peak   float64
	Series []float64     // Rate of the last samples, oldest first
	Span   time.Duration // time that Series covers; samples are less frequent while a node is silent, and in a large cluster
	Topics []TopicRate
	// Partitions are sorted by topic and number. Lagging are the replicas that are not in sync.
	Partitions []health.Partition
	Lagging    []ReplicaGauge

	Activity
	past []Activity // oldest first

	Events  []Event // oldest first
	Dropped int64   // events that were dropped to bound the memory
	Image   *metadata.Image
	FoldErr string
	// Whole is set if the image was built from the first entry of the log, or from a complete stored image.
	Whole bool
	// Base is the stored image at which reading began, or nil.
	Base *LogImage
	// CatchingUp is set until the image has all entries that the log had when it was opened.
	CatchingUp bool
	// HashOffset is the last offset at which the image's hash matched the one in the log, or -1.
	HashOffset int64
	PerMinute  int // events in the last minute

	logs    int // increases when the events are those of another log
	samples int // increases whenever anything but events and errors has changed
}

// TopicRate is a topic with its rate in records per second.
type TopicRate struct {
	TopicGauge
	Rate   float64
	Series []float64
	// Steady is the average of the last samples. Lists are sorted by it, so that rows do not change places with every sample.
	Steady float64
	Rates  []float64 // of the partitions, by number
}

// Event is an entry of the log. Its time is zero if the log has none and the entry was not seen live.
type Event struct {
	logreader.Entry
	What string
	// before is the image before the entry. Only one in foldEvery events has it, and the first one, because 10,000 images of a large cluster
	// need hundreds of megabytes.
	before *logreader.Fold
}

// foldEvery is the number of events that share an image. Applying that many takes a few milliseconds.
const foldEvery = 100

// around returns the images before and after one of the events.
func (s *Snapshot) around(e *Event) (before, after *metadata.Image) {
	end := sort.Search(len(s.Events), func(i int) bool { return s.Events[i].Offset > e.Offset })
	begin := end - 1
	for s.Events[begin].before == nil {
		begin--
	}
	fold := *s.Events[begin].before
	for i := begin; i < end-1; i++ {
		fold.Advance(s.Events[i].Entry)
	}
	step := fold.Apply(s.Events[end-1].Entry)
	return step.Before, step.After
}
