package bench

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Modes of a run.
const (
	modeProduce      = "produce"
	modeConsume      = "consume"
	modeEndToEnd     = "e2e"
	modeTransactions = "transactions"
	modeMetadata     = "metadata"
	modeFailover     = "failover"
	modeMixed        = "mixed"
	modeQueue        = "queue"
	modeRebalance    = "rebalance"
)

var modes = []string{modeProduce, modeConsume, modeEndToEnd, modeTransactions, modeMixed, modeMetadata, modeFailover, modeQueue, modeRebalance}

// Kinds of payload.
const (
	payloadRandom = "random"
	payloadJSON   = "json"
)

// batchRoom is the minimum difference in bytes between the largest batch and a record's value, for the batch header, a key and the record.
const batchRoom = 256

// maxRequest is the maximum size of a client's request in bytes, unless its batches need more.
const maxRequest = 100 << 20

// Load models.
const (
	modelClosed = "closed"
	modelOpen   = "open"
	modelAsync  = "async"
)

// Options contains the flags of a run.
type Options struct {
	Mode        string
	Topic       string
	CreateTopic bool
	KeepTopic   bool
	Partitions  int32
	Replication int16
	TopicConfig []string

	Duration    time.Duration
	Warmup      time.Duration
	Messages    int64
	Interval    time.Duration
	Concurrency int
	Clients     int
	Rate        float64
	Async       bool
	Outstanding int

	size        sizeFlag
	batch       sizeFlag
	Acks        string
	Idempotence bool
	InFlight    int
	Compression string
	Linger      time.Duration
	Delivery    time.Duration
	Keyed       bool
	Keys        int
	Payload     string
	Verify      bool
	Ops         []string
	AlterTopics int  // topics that each request of the operation alter changes
	Forwarded   bool // the operation alter goes to one node that is not the controller
	FanOut      bool // in mode consume, every client reads all partitions
	// TransactionRecords is the number of records in each transaction of mode transactions.
	TransactionRecords int
	Save               []string // files for the report
	// Fault and Repair are the shell commands of mode failover. RepairAfter starts when Fault has ended.
	Fault, Repair           string
	FaultAfter, RepairAfter time.Duration
	// Protocol is the type of the run's group, or "" if it has none. Consumers is the number of its members.
	Protocol  metaclient.GroupType
	Consumers int

	given map[string]bool // names of the flags that were set
	out   cli.Output
}

// sizeFlag is a flag with a size in bytes, such as 1024 or 1KiB.
type sizeFlag int64

func (s *sizeFlag) String() string { return fmt.Sprint(int64(*s)) }

// Type implements pflag.Value. It is the name of the value in the help.
func (s *sizeFlag) Type() string { return "size" }

// Set implements pflag.Value.
func (s *sizeFlag) Set(v string) error {
	n, err := config.ParseBytes(v)
	*s = sizeFlag(n)
	return err
}

func (o *Options) register(f *pflag.FlagSet) {
	o.size, o.batch = 1024, 1_000_000
	f.StringVar(&o.Mode, "mode", modeProduce, "produce, consume, e2e (produce to consume), transactions, mixed (produce while consumers read older records), metadata (topics and settings), failover, queue (produce to a share group) or rebalance (members join a group)")
	f.StringVar(&o.Topic, "topic", "", "use this topic; without it the run creates a topic of its own and removes it")
	f.BoolVar(&o.CreateTopic, "create-topic", false, "create --topic when it does not exist")
	f.BoolVar(&o.KeepTopic, "keep-topic", false, "do not remove the run's own topic")
	f.Int32Var(&o.Partitions, "partitions", 12, "partitions of a created topic")
	f.Int16Var(&o.Replication, "replication-factor", -1, "replicas of a created topic; -1 for the cluster's default")
	f.StringArrayVar(&o.TopicConfig, "topic-config", nil, "setting of a created topic, `key=value`")

	f.DurationVar(&o.Duration, "duration", 30*time.Second, "measure for this long")
	f.DurationVar(&o.Warmup, "warmup", -1, "run the load for this long before measuring (default a tenth of --duration, at most 3s; none with --messages)")
	f.Int64Var(&o.Messages, "messages", 0, "stop after this many records; in mode consume: how many to read (written first into the run's own topic)")
	f.DurationVar(&o.Interval, "interval", time.Second, "length of a row of the interval table")
	f.IntVar(&o.Concurrency, "concurrency", 128, "closed loop: this many records (or requests) outstanding")
	f.IntVar(&o.Clients, "clients", 0, "this many clients with connections of their own; 0 for 1 (mode metadata: one for each request outstanding, at most 64)")
	f.Float64Var(&o.Rate, "rate", 0, "open loop: this many records per second, latency from the intended start")
	f.BoolVar(&o.Async, "async", false, "no limit but the client's buffer: the highest throughput, latency means little")
	f.IntVar(&o.Outstanding, "max-outstanding", 0, "open loop and async: records outstanding at most; 0 for 64 MiB worth, at least 1,000")

	f.Var(&o.size, "message-size", "bytes of a record's value")
	f.StringVar(&o.Acks, "acks", "all", "all, 1 or 0")
	f.BoolVar(&o.Idempotence, "idempotence", true, "idempotent producer (with --acks all)")
	f.IntVar(&o.InFlight, "max-in-flight", 5, "produce requests in flight per broker without idempotence")
	f.StringVar(&o.Compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	f.DurationVar(&o.Linger, "linger", -1, "wait for fuller batches (default 0s, with --async 10ms)")
	f.DurationVar(&o.Delivery, "delivery-timeout", 30*time.Second, "a record that is not acknowledged after this time has failed")
	f.Var(&o.batch, "batch-bytes", "largest batch; without it, as large as a record needs at least")
	f.BoolVar(&o.Keyed, "keyed", false, "records have keys, which choose the partition")
	f.IntVar(&o.Keys, "keys", 10_000, "how many different keys")
	f.StringVar(&o.Payload, "payload", payloadRandom, "filler: random (does not compress) or json (does)")
	f.BoolVar(&o.Verify, "verify", false, "read everything back: lost, duplicated, reordered or corrupt records make exit code 1")
	f.IntVar(&o.TransactionRecords, "transaction-records", 10, "mode transactions: records in each; every client writes one transaction after the other")
	f.StringVar(&o.Fault, "fault", "", "mode failover: shell `command` that kills or pauses a node; CHRONIK_BENCH_NODE is the id of the one that leads most partitions, CHRONIK_BENCH_ADDRESS its host:port; in mode rebalance, the node is the group's coordinator")
	f.DurationVar(&o.FaultAfter, "fault-after", 0, "mode failover: run --fault after this part of the measured time; 0 for a third of --duration (mode rebalance: after the group is stable; 0 for 2s)")
	f.StringVar(&o.Repair, "repair", "", "mode failover: shell `command` that starts the node again, also when the run is interrupted")
	f.DurationVar(&o.RepairAfter, "repair-after", 0, "mode failover: run --repair after this time without the node; 0 for a third of --duration")
	f.StringArrayVar(&o.Save, "save", nil, "write the report to this `file` too, in the format of its extension: .json, .yaml, .csv, .html (plots), .hlog (HdrHistogram), .bench (Go), .txt")
	for _, name := range []string{"warmup", "linger"} {
		f.Lookup(name).DefValue = "0s" // the help text explains the default, because this value means "not set"
	}
	f.StringSliceVar(&o.Ops, "ops", []string{opCreate, opVisible, opMetadata, opAlter, opCommit, opDelete}, "mode metadata: what each round does")
	f.IntVar(&o.AlterTopics, "alter-topics", 1, "with --ops alter: each request changes a setting of this many topics")
	f.BoolVar(&o.Forwarded, "forwarded", false, "with --ops alter: send all requests to one node that is not the controller, instead of to all nodes in turn")
	f.BoolVar(&o.FanOut, "fan-out", false, "mode consume: every client reads all partitions, instead of its share of them")
	f.StringVar((*string)(&o.Protocol), "group-protocol", "", "modes consume, queue and rebalance: the `protocol` of the run's group: classic, consumer or share (default: no group, share, and consumer)")
	f.IntVar(&o.Consumers, "consumers", 1, "members of the run's group")
}

// model returns the load model of the run.
func (o *Options) model() string {
	switch {
	case o.Async:
		return modelAsync
	case o.Rate > 0:
		return modelOpen
	}
	return modelClosed
}

// complete sets the defaults that depend on other options, and returns an error for invalid combinations.
func (o *Options) complete() error {
	if !slices.Contains(modes, o.Mode) {
		e := cli.Usagef("--mode %s: must be %s", o.Mode, strings.Join(modes, ", "))
		if s := cli.Nearest(o.Mode, modes); s != "" {
			return e.WithNext("--mode %s", s)
		}
		return e
	}
	if (o.Mode == modeMetadata || o.Mode == modeConsume) && (o.given["rate"] || o.given["async"]) {
		return cli.Usagef("--mode %s runs as fast as the cluster; it cannot be combined with --rate or --async", o.Mode)
	}
	if err := o.completeGroup(); err != nil {
		return err
	}
	if o.Async && o.Rate > 0 {
		return cli.Usagef("--async and --rate cannot be combined: a rate is an open loop")
	}
	if o.model() != modelClosed && o.given["concurrency"] {
		return cli.Usagef("--concurrency is a closed loop; it cannot be combined with --rate or --async").WithNext("--max-outstanding bounds those")
	}
	if o.Mode == modeEndToEnd && !o.given["rate"] && !o.given["concurrency"] && !o.Async {
		o.Rate = 5000
	}
	if o.Mode == modeEndToEnd && o.Async {
		return cli.Usagef("--mode e2e measures latency; it cannot be combined with --async")
	}
	for _, n := range []struct {
		flag string
		v    int64
		max  int64
	}{{"partitions", int64(o.Partitions), 100_000}, {"concurrency", int64(o.Concurrency), 1_000_000}, {"keys", int64(o.Keys), 10_000_000},
		{"transaction-records", int64(o.TransactionRecords), 100_000}, {"alter-topics", int64(o.AlterTopics), 1000},
		{"batch-bytes", int64(o.batch), 1 << 30}, {"max-in-flight", int64(o.InFlight), 1000}, {"message-size", int64(o.size), 256 << 20}} {
		if n.v < 1 || n.v > n.max {
			return cli.Usagef("--%s %d: must be from 1 to %d", n.flag, n.v, n.max)
		}
	}
	if int64(o.size) < headerSize {
		return cli.Usagef("--message-size %d: must be at least %d, the size of the header that makes losses visible", o.size, headerSize)
	}
	if need := int64(o.size) + batchRoom; int64(o.batch) < need {
		if o.given["batch-bytes"] {
			return cli.Usagef("--batch-bytes %d: a record of --message-size %d needs %d", o.batch, o.size, need)
		}
		o.batch = sizeFlag(need)
	}
	if o.Delivery < time.Second {
		return cli.Usagef("--delivery-timeout %s: must be at least 1s", o.Delivery)
	}
	if o.Duration <= 0 || o.Interval < 100*time.Millisecond || o.Rate < 0 || math.IsNaN(o.Rate) || math.IsInf(o.Rate, 0) || o.Messages < 0 || o.Clients < 0 || o.Outstanding < 0 {
		return cli.Usagef("--duration must be above 0, --interval at least 100ms, numbers not negative")
	}
	return o.completeLoad()
}

func (o *Options) completeLoad() error {
	if o.Warmup < 0 {
		o.Warmup = min(o.Duration/10, 3*time.Second)
		if o.Messages > 0 { // the run may be shorter than a warm-up
			o.Warmup = 0
		}
	}
	if o.Mode == modeTransactions {
		if err := o.completeTransactions(); err != nil {
			return err
		}
	}
	if o.Mode == modeFailover {
		if err := o.completeFailover(); err != nil {
			return err
		}
	} else if o.Mode == modeRebalance {
		if err := o.completeRebalance(); err != nil {
			return err
		}
	} else if o.Fault+o.Repair != "" {
		return cli.Usagef("--fault and --repair need --mode failover or rebalance")
	}
	if o.Verify && (o.Mode == modeTransactions || o.Mode == modeMetadata) {
		return cli.Usagef("--mode %s does not support --verify", o.Mode)
	}
	if o.Mode == modeMixed && o.Messages > 0 {
		return cli.Usagef("--mode mixed ends after --duration, not after --messages")
	}
	if o.FanOut && o.Mode != modeConsume {
		return cli.Usagef("--fan-out needs --mode consume")
	}
	if (o.Forwarded || o.AlterTopics > 1) && (o.Mode != modeMetadata || !slices.Equal(o.Ops, []string{opAlter})) {
		return cli.Usagef("--forwarded and --alter-topics need --mode metadata --ops alter")
	}
	if o.Clients == 0 {
		o.Clients = 1
		if o.Mode == modeMetadata {
			o.Clients = min(o.Concurrency, 64)
		}
	}
	if o.model() == modelClosed && o.Clients > o.Concurrency {
		return cli.Usagef("--clients %d with --concurrency %d: some clients would have nothing to do", o.Clients, o.Concurrency)
	}
	if o.Linger < 0 {
		o.Linger = 0
		if o.Async {
			o.Linger = 10 * time.Millisecond
		}
	}
	if o.Outstanding == 0 {
		o.Outstanding = max(1000, int((64<<20)/int64(o.size)))
		o.Outstanding = min(o.Outstanding, 200_000)
	}
	o.Outstanding = max(o.Outstanding, o.Clients)
	if o.Payload != payloadRandom && o.Payload != payloadJSON {
		return cli.Usagef("--payload %s: must be random or json", o.Payload)
	}
	if o.Mode == modeMetadata {
		for _, op := range o.Ops {
			if !slices.Contains(allOps, op) {
				return cli.Usagef("--ops %s: must be one or more of %s", op, strings.Join(allOps, ", "))
			}
		}
		if len(o.Ops) == 0 {
			return cli.Usagef("--ops: name at least one of %s", strings.Join(allOps, ", "))
		}
	}
	if _, err := o.producerOptions(); err != nil {
		return err
	}
	return o.checkSave()
}

// completeTransactions configures one outstanding transaction per client.
func (o *Options) completeTransactions() error {
	switch {
	case o.model() != modelClosed:
		return cli.Usagef("--mode transactions is a closed loop; it cannot be combined with --rate or --async")
	case !o.idempotent():
		return cli.Usagef("--mode transactions needs --acks all and --idempotence")
	case o.given["clients"] && !o.given["concurrency"]:
		o.Concurrency = max(o.Clients, 1)
	}
	o.Clients = o.Concurrency
	return nil
}

// idempotent reports whether the producers are idempotent.
func (o *Options) idempotent() bool { return o.Idempotence && o.Acks == "all" }

// producerOptions returns the options of each producing client.
func (o *Options) producerOptions() ([]kgo.Opt, error) {
	switch o.Acks {
	case "-1":
		o.Acks = "all"
	case "leader":
		o.Acks = "1"
	}
	acks := map[string]kgo.Acks{"all": kgo.AllISRAcks(), "1": kgo.LeaderAck(), "0": kgo.NoAck()}
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	a, ok := acks[o.Acks]
	if !ok {
		return nil, cli.Usagef("--acks %s: must be all, 1 or 0", o.Acks)
	}
	codec, ok := codecs[o.Compression]
	if !ok {
		return nil, cli.Usagef("--compression %s: must be none, gzip, snappy, lz4 or zstd", o.Compression)
	}
	if o.Idempotence && o.given["idempotence"] && o.Acks != "all" {
		return nil, cli.Usagef("--idempotence needs --acks all")
	}
	if o.idempotent() && o.given["max-in-flight"] {
		return nil, cli.Usagef("--max-in-flight needs --idempotence=false: an idempotent producer always has up to 5")
	}
	opts := []kgo.Opt{
		kgo.RequiredAcks(a), kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(o.Linger), kgo.ProducerBatchMaxBytes(int32(o.batch)),
		kgo.BrokerMaxWriteBytes(int32(max(maxRequest, int64(o.batch)+1<<20))),
		kgo.MaxBufferedRecords(2*max(o.Concurrency, o.Outstanding) + 1000), kgo.RecordDeliveryTimeout(o.Delivery),
	}
	if o.Mode == modeFailover {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	if !o.idempotent() {
		return append(opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(o.InFlight)), nil
	}
	if o.Mode == modeTransactions {
		return opts, nil
	}
	// Without this option the delivery timeout does not apply to records that a dead cluster may have received. A record that timed out is
	// never sent again. Reading back accepts both outcomes.
	return append(opts, kgo.AllowIdempotentProduceCancellation()), nil
}
