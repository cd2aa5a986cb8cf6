package top

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// onceDoc is the document that --once -o json prints, with the kind TopSnapshot.
type onceDoc struct {
	At               time.Time      `json:"at"`
	Target           string         `json:"target"`
	Status           *health.Status `json:"status"`
	RecordsPerSecond float64        `json:"recordsPerSecond"`
	Topics           []onceTopic    `json:"topics"`
	// Partitions are all partitions, and Lagging the replicas that are not in sync.
	Partitions     []health.Partition       `json:"partitions"`
	Lagging        []ReplicaGauge           `json:"lagging"`
	Groups         []onceGroup              `json:"groups"`
	Transactions   []metaclient.Transaction `json:"transactions"`
	Latencies      []onceLatency            `json:"latencies"`
	Metadata       *onceMetadata            `json:"metadata"`
	Trouble        string                   `json:"trouble,omitempty"`
	OffsetsTrouble string                   `json:"offsetsTrouble,omitempty"`
	// GroupsTrouble and TransactionsTrouble say what may be missing in those lists.
	GroupsTrouble       string `json:"groupsTrouble,omitempty"`
	TransactionsTrouble string `json:"transactionsTrouble,omitempty"`
	// Clients is nil in a replay, and with ClientsTrouble.
	Clients        *metaclient.ClientList `json:"clients,omitempty"`
	ClientsTrouble string                 `json:"clientsTrouble,omitempty"`
	// Unread names the parts that were not read within the timeout.
	Unread []string `json:"unread,omitempty"`
}

type onceTopic struct {
	TopicGauge
	RecordsPerSecond float64 `json:"recordsPerSecond"`
}

// onceGroup is a group with its forecast. Values are -1 if they are not known.
type onceGroup struct {
	metaclient.Group
	ReadPerSecond    float64 `json:"readPerSecond"`
	WrittenPerSecond float64 `json:"writtenPerSecond"`
	CaughtUpInMs     int64   `json:"caughtUpInMs"`
	// RecordsAtRisk are deleted by retention before they are read, the first one in LossInMs.
	RecordsAtRisk int64 `json:"recordsAtRisk"`
	LossInMs      int64 `json:"lossInMs"`
	// LagError and GroupDetails hide the fields of Group, so that they come last.
	LagError string `json:"lagError,omitempty"`
	metaclient.GroupDetails
}

// onceLatency is one kind of latency on one node, with percentiles in microseconds.
type onceLatency struct {
	Node      int32   `json:"node"`
	Kind      string  `json:"kind"`
	PerSecond float64 `json:"perSecond"`
	P50Us     int64   `json:"p50Us"`
	P99Us     int64   `json:"p99Us"`
	P999Us    int64   `json:"p999Us"`
	LongestUs int64   `json:"longestUs"`
}

type onceMetadata struct {
	Offset    int64       `json:"offset"`
	ImageHash string      `json:"imageHash"`
	Complete  bool        `json:"complete"`
	FoldError string      `json:"foldError,omitempty"`
	Newest    []onceEvent `json:"newest"`
}

type onceEvent struct {
	Offset int64  `json:"offset"`
	Epoch  int32  `json:"epoch"`
	Type   string `json:"type"`
	Entity string `json:"entity"`
	What   string `json:"what"`
}

// onceEvents bounds the latest events in the document.
const onceEvents = 20

func newOnceDoc(s *Snapshot) onceDoc {
	d := onceDoc{At: s.At.UTC(), Target: s.Target, Status: s.Status, RecordsPerSecond: s.Rate, Topics: []onceTopic{}, Trouble: s.Cluster, OffsetsTrouble: s.Offsets,
		Partitions: append([]health.Partition{}, s.Partitions...), Lagging: append([]ReplicaGauge{}, s.Lagging...), Groups: []onceGroup{},
		Transactions: append([]metaclient.Transaction{}, s.Transactions...), Latencies: []onceLatency{}, GroupsTrouble: s.GroupsErr, TransactionsTrouble: s.TxnsErr}
	for _, t := range s.Topics {
		d.Topics = append(d.Topics, onceTopic{t.TopicGauge, t.Rate})
	}
	for _, g := range s.Groups {
		d.Groups = append(d.Groups, onceGroup{g.Group, g.read, g.written, milliseconds(g.left), g.atRisk, milliseconds(g.lossIn), g.LagError, g.GroupDetails})
	}
	for _, n := range s.Latencies {
		for i, k := range latencyKinds {
			l := &n.Kinds[i]
			us := func(share float64) int64 {
				if v, ok := l.Percentile(share); ok {
					return v.Microseconds()
				}
				return -1
			}
			d.Latencies = append(d.Latencies, onceLatency{n.Node, k.name, l.Rate, us(0.50), us(0.99), us(0.999), us(1)})
		}
	}
	if s.Image == nil {
		return d
	}
	d.Metadata = &onceMetadata{Offset: s.Image.Offset(), ImageHash: s.Image.Hash().String(), Complete: s.Whole && !s.CatchingUp, FoldError: s.FoldErr, Newest: []onceEvent{}}
	for _, e := range newestNotRoutine(s.Events, onceEvents) {
		d.Metadata.Newest = append(d.Metadata.Newest, onceEvent{e.Offset, e.Epoch, e.Type, e.Key, e.What})
	}
	return d
}

// milliseconds returns a duration in milliseconds, or -1 if it is negative.
func milliseconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

// complete reports whether everything that a screen shows has been read, or cannot be read. Screen 0 stands for all.
func (c *collector) complete(s screen) bool { return len(c.missing(s)) == 0 }

// missing returns the parts that a screen still waits for. Screen 0 stands for all.
func (c *collector) missing(s screen) []string {
	if c.status == nil { // other samples may arrive before the first status
		return []string{partCluster}
	}
	// A read that ran out of time is repeated, unless the status already reports a problem.
	healthy := c.status.State == health.Healthy
	logFailed := c.logErr != "" && !(healthy && c.logLate)
	read := map[string]bool{
		partLog:          c.noLog || logFailed || c.atEnd(),
		partTopics:       c.topicSamples >= 2 && !(healthy && c.offsetsLate), // two for the rates
		partGroups:       !c.groups.at.IsZero() || c.groups.err != "",
		partTransactions: !c.groups.txnsAt.IsZero() || c.groups.txnsErr != "",
		partLatencies:    len(c.latencies.kept) >= 2 || (len(c.latencies.kept) == 1 && len(c.latencies.rates) == 0),
	}
	return slices.DeleteFunc(partsOf(s), func(part string) bool { return read[part] })
}

// partsOf returns the parts that a screen shows besides the status. Screen 0 stands for all.
func partsOf(s screen) []string {
	switch s {
	case screenNodes, screenClients:
		return nil
	case screenGroups:
		return []string{partGroups, partTransactions}
	case screenLatency:
		return []string{partLatencies}
	case screenOverview:
		return []string{partTopics, partLog, partGroups}
	case 0:
		return []string{partTopics, partLog, partGroups, partTransactions, partLatencies}
	}
	return []string{partTopics, partLog}
}

// onceResult returns the error with which --once ends after it has printed the snapshot. unread
// are the parts that were missing at the timeout.
func onceResult(s *Snapshot, unread []string) error {
	unhealthy := s.Status != nil && s.Status.State != health.Healthy
	if len(unread) == 0 {
		if unhealthy {
			return cli.SilentExit(cli.ExitNo)
		}
		return nil
	}
	e := &cli.Error{Code: cli.ExitUnreachable, What: "the output is incomplete; not read in time: " + strings.Join(unread, ", ")}
	if unhealthy {
		e.Code = cli.ExitNo
	}
	return e.WithNext("try a longer --timeout")
}

// printOnce prints one snapshot, either as on the screen or as a document.
func printOnce(app *cli.App, out *cli.Output, m *model, unread []string) error {
	doc := newOnceDoc(m.snap)
	doc.Unread = unread
	if msg := m.clients.newest; msg != nil {
		if doc.Clients = msg.list; msg.err != nil {
			doc.ClientsTrouble = msg.err.Error()
		}
	}
	return app.Print(out, cli.View{Kind: "TopSnapshot", Doc: doc, Painted: true, Text: func(w io.Writer, _ cli.Style) error {
		_, err := io.WriteString(w, trimBlankEnd(m.render())+"\n")
		return err
	}})
}

// trimBlankEnd removes trailing blank lines.
func trimBlankEnd(s string) string {
	end := len(s)
	for end > 0 && (s[end-1] == '\n' || s[end-1] == ' ') {
		end--
	}
	return s[:end]
}
