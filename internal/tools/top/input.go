package top

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// Input is one observation and its time. Exactly one of the other fields is set. A recording is a list of inputs.
type Input struct {
	At      time.Time   `json:"at"`
	Gauges  *Gauges     `json:"gauges,omitempty"`
	Log     *LogBatch   `json:"log,omitempty"`
	Trouble *Trouble    `json:"trouble,omitempty"`
	Header  *FileHeader `json:"header,omitempty"`
}

// FileHeader is the first line of a recording.
type FileHeader struct {
	Format  string `json:"format"` // "chronik-top"
	Version int    `json:"version"`
	Target  string `json:"target"`
}

// Gauges are sampled values. Status and topics are read independently, so that neither delays the other; a nil field was not read.
type Gauges struct {
	Status *health.Status `json:"status,omitempty"`
	// Partitions come with the status, in its order. A recording omits them if they are those of the previous status.
	Partitions []health.Partition `json:"partitions,omitempty"`
	Topics     []TopicGauge       `json:"topics"`
	// Lagging come with the topics: the replicas that are not in sync and whose nodes answer.
	Lagging []ReplicaGauge `json:"lagging,omitempty"`
	Groups  *GroupGauges   `json:"groups,omitempty"`
	// Transactions are those that have been open for a long time; nil if they were not read.
	Transactions []metaclient.Transaction `json:"transactions"`
	// Latencies are those of the nodes that report them, by id; nil if they were not read.
	Latencies []NodeLatencies `json:"latencies"`
	// TookMs is the duration of the read.
	TookMs int64 `json:"tookMs,omitempty"`
	// Incomplete says what may be missing in Groups or Transactions.
	Incomplete string `json:"incomplete,omitempty"`

	late bool // set if a leader did not report its offsets in time; not recorded
}

// TopicGauge is the state of one topic at one moment.
type TopicGauge struct {
	Name       string `json:"name"`
	Internal   bool   `json:"internal,omitempty"`
	Partitions int    `json:"partitions"`
	Records    int64  `json:"records"`   // between start and end offsets
	EndOffset  int64  `json:"endOffset"` // sum over all partitions; its growth is the rate
	// Unread is the number of partitions whose leader did not report their offsets. The sums use the last offsets that it reported.
	Unread int `json:"unread,omitempty"`
	// Bytes is the size of the leaders' logs, -1 if it is not known.
	Bytes int64 `json:"bytes"`
	// Extents and Sizes are those of each partition, by its number. A recording omits them if they are those of the previous sample.
	// Offsets and sizes are -1 if they are not known.
	Extents []metaclient.Extent `json:"extents,omitempty"`
	Sizes   []int64             `json:"sizes,omitempty"`
	// Tiered is set if Bytes and Sizes lack records that only the store has. StoredBytes is then the topic's size there.
	Tiered      bool  `json:"tiered,omitempty"`
	StoredBytes int64 `json:"storedBytes,omitempty"`
}

// recordsText returns the number of records, which is a lower bound if some partitions were never read.
func (g *TopicGauge) recordsText() string {
	if !slices.ContainsFunc(g.Extents, func(e metaclient.Extent) bool { return e.End < 0 }) {
		return dash(g.Records)
	}
	return atLeast(g.Records, cli.Count)
}

// bytesText returns the size, which is a lower bound if that of some partitions is not known.
func (g *TopicGauge) bytesText() string {
	if !slices.Contains(g.Sizes, -1) {
		return cli.Bytes(g.Bytes)
	}
	return strings.ReplaceAll(atLeast(g.Bytes, cli.Bytes), " ", "") // the columns have no room for both
}

// atLeast formats a sum of which parts are unknown.
func atLeast(n int64, format func(int64) string) string {
	if n <= 0 {
		return "-"
	}
	return format(n) + "+"
}

// ReplicaGauge is a replica that is not in sync.
type ReplicaGauge struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Node      int32  `json:"node"`
	// Behind is the number of offsets that it lacks.
	Behind int64 `json:"behind"`
}

// GroupGauges are all consumer groups with their lag at one moment.
type GroupGauges struct {
	Groups    []metaclient.Group              `json:"groups"`
	Retention map[string]metaclient.Retention `json:"retention"` // of the topics that they read, as far as it is known
}

// NodeLatencies are the latencies of requests since the start of a node.
type NodeLatencies struct {
	Node      int32                `json:"node"`
	Latencies []chronikapi.Latency `json:"latencies"`
}

// LogBatch is a batch of entries of the metadata log.
type LogBatch struct {
	Cluster string     `json:"cluster,omitempty"` // its id; recordings of older versions lack it
	Start   int64      `json:"start"`             // first offset that is read
	End     int64      `json:"end"`               // where the log ended when reading began: what comes from there on is new
	Entries []LogInput `json:"entries"`
	// Base is the image before Start. Only the first batch has it, and only if reading begins after offset 0.
	Base *LogImage `json:"base,omitempty"`
}

// LogImage is an image that a node has stored.
type LogImage struct {
	Image *metadata.Image
	// Redacted is set if the node has replaced secrets, so that the hash differs from the cluster's.
	Redacted bool
}

// recordedImage is a LogImage in a recording.
type recordedImage struct {
	Snapshot []byte `json:"snapshot"`
	Redacted bool   `json:"redacted,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (im *LogImage) MarshalJSON() ([]byte, error) {
	var snapshot bytes.Buffer
	if err := im.Image.Encode(&snapshot); err != nil {
		return nil, err
	}
	return json.Marshal(recordedImage{Snapshot: snapshot.Bytes(), Redacted: im.Redacted})
}

// UnmarshalJSON implements json.Unmarshaler.
func (im *LogImage) UnmarshalJSON(text []byte) error {
	var recorded recordedImage
	if err := json.Unmarshal(text, &recorded); err != nil {
		return err
	}
	image, err := metadata.Decode(bytes.NewReader(recorded.Snapshot))
	if err != nil {
		return err
	}
	*im = LogImage{Image: image, Redacted: recorded.Redacted}
	return nil
}

// LogInput is one raw entry of the metadata log.
type LogInput struct {
	Offset int64     `json:"offset"`
	Epoch  int32     `json:"epoch"`
	Time   time.Time `json:"time,omitzero"`
	Key    string    `json:"key"`
	Kind   string    `json:"kind,omitempty"`
	Hash   string    `json:"hash,omitempty"`
	Value  []byte    `json:"value"`

	decoded *logreader.Entry // what the fields stand for; nil in a replay
}

// entry returns the entry that the input contains.
func (in *LogInput) entry() logreader.Entry {
	if in.decoded != nil {
		return *in.decoded
	}
	return logreader.RebuildEntry(in.Offset, in.Epoch, in.Time, in.Key, in.Kind, in.Hash, in.Value)
}

// Trouble reports that something could not be read. An empty Text means that the problem is over.
type Trouble struct {
	Part string `json:"part"`
	Text string `json:"text"`
	// Absent is set if the cluster has no metadata log.
	Absent bool `json:"absent,omitempty"`

	denial error // set if the cluster refuses its status to this user; not recorded
	late   bool  // set if the cluster did not answer in time; not recorded
}

// The values of Trouble.Part.
const (
	partCluster      = "cluster"
	partTopics       = "topics"
	partLog          = "log"
	partGroups       = "groups"
	partTransactions = "transactions"
	partLatencies    = "latencies"
)
