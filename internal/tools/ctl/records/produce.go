package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/registry"
)

// deliveryTimeouts is the maximum time to wait for an acknowledgement, in multiples of --timeout. The default allows for a leader election.
const deliveryTimeouts = 3

// maxRecordErrors is the maximum number of failed records to print on standard error.
const maxRecordErrors = 10

type produceOptions struct {
	out                        cli.Output
	format                     string
	key                        string
	headers                    []string
	partition                  int32
	acks                       string
	compression                string
	tombstone                  bool
	create                     bool
	raw                        bool
	ignore                     []string
	keyHash                    string
	sizes                      sizes
	registry                   registry.Options
	keyEncoding, valueEncoding encoding
}

// jsonl reports whether the input is the output of consume -o jsonl.
func (o *produceOptions) jsonl() bool { return o.format == string(cli.JSONL) }

func (o *produceOptions) ignores(field string) bool { return slices.Contains(o.ignore, field) }

// check refuses flags that contradict the format.
func (o *produceOptions) check(topic string) error {
	for _, field := range o.ignore {
		if field != "partition" && field != "timestamp" {
			return cli.Usagef("--ignore %s: must be partition or timestamp", field)
		}
	}
	switch {
	case o.keyHash != "murmur2" && o.keyHash != "crc32":
		return cli.Usagef("--key-hash %s: must be murmur2 (Java) or crc32 (kcat and librdkafka)", o.keyHash)
	case o.sizes.stated < 0:
		return cli.Usagef("--max-message-bytes must not be negative")
	case o.jsonl() && (o.key != "" || o.raw):
		return cli.Usagef("-f jsonl cannot be combined with --key or --raw: each line has its key and its encoding")
	case o.jsonl():
	case len(o.ignore) > 0:
		return cli.Usagef("--ignore needs -f jsonl")
	case topic == "" && !strings.Contains(o.format, "%t"):
		return cli.Usagef("no topic: specify one, or a format with %%t").WithNext("chronikctl produce TOPIC")
	}
	return nil
}

// textFormat is the default output format of produce and consume.
const textFormat cli.Format = "text"

func NewProduceCommand(app *cli.App) *cobra.Command {
	o := produceOptions{out: cli.Output{Formats: []cli.Format{textFormat, cli.JSON, cli.JSONL}}}
	cmd := &cobra.Command{
		Use: "produce TOPIC", Short: "Write records from standard input",
		Long: `Write records from standard input, by default one per line.

The format of the input: %v value, %k key, %t topic, %p partition, %h headers, %d timestamp (ms),
%K %V %T length prefixes of key, value and topic, and text between them as delimiters. All verbs: pkg.go.dev/github.com/twmb/franz-go/pkg/kgo#NewRecordReader
If a record is one line, the first line tells how the file was saved: a byte order mark and the CR of CR LF are dropped, and UTF-16 is refused.
A line that lacks a delimiter ends the command, unless it is blank. Other formats are read byte for byte.

-f jsonl reads what consume -o jsonl prints, and keeps each record's key, value, headers, timestamp and partition.
Without TOPIC, it keeps the topic too. The first bad line ends the command; the lines before it are written.
Create the target first, with topic create --like SOURCE: --create gives it the default number of partitions.

A key's hash chooses its partition. Java uses murmur2; kcat and other clients of librdkafka use crc32. A tombstone needs the writer's hash.

--schema encodes values from JSON, as consume --registry prints it, to Avro, Protobuf or JSON Schema (not validated).
With -f jsonl it encodes valueDecoded, if the line has it.

Exit code 0 means that every record was acknowledged.`,
		Example: `  echo hello | chronikctl produce orders
  chronikctl produce orders -f '%k=%v\n' < pairs.txt
  chronikctl produce orders -k customer-7 -H trace=abc -o json < order.json -f '%v'
  echo 'customer-7=' | chronikctl produce orders -f '%k=%v\n' -Z --key-hash crc32
  chronikctl produce -f '%t %v\n' < mixed.txt
  chronikctl consume payments -o :end -o jsonl | chronikctl produce orders -f jsonl --ignore partition`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: command.CompleteFirst(command.CompleteTopics(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			topic := ""
			if len(args) == 1 {
				topic = command.TopicNames(args)[0]
			}
			return runProduce(cmd.Context(), app, &o, topic)
		},
	}
	o.out.Register(cmd)
	f := cmd.Flags()
	f.StringVarP(&o.format, "format", "f", `%v\n`, "format of the input: verbs, or jsonl")
	f.StringSliceVar(&o.ignore, "ignore", nil, "with -f jsonl, `fields` not to keep: partition (the key decides), timestamp (the current time)")
	f.StringVarP(&o.key, "key", "k", "", "key of every record, when the format has none")
	f.StringArrayVarP(&o.headers, "header", "H", nil, "header of every record, `key=value`; can be repeated")
	f.Int32VarP(&o.partition, "partition", "p", -1, "write to this partition; -1 lets the key decide")
	f.StringVar(&o.acks, "acks", "all", "required `acks`: all in-sync replicas (all), the leader (1) or none (0)")
	f.StringVarP(&o.compression, "compression", "z", "none", "`codec`: none, gzip, snappy, lz4 or zstd")
	f.BoolVarP(&o.tombstone, "tombstone", "Z", false, "an empty value becomes null, which deletes the key in a compacted topic; see --key-hash")
	f.BoolVar(&o.raw, "raw", false, "take lines byte for byte: keep a byte order mark and the CR of CR LF, and accept UTF-16")
	f.BoolVar(&o.create, "create", false, "let the cluster create a missing topic")
	f.StringVar(&o.keyHash, "key-hash", "murmur2", "the `hash` that maps keys to partitions: murmur2 (Java) or crc32 (kcat, librdkafka)")
	f.Int32Var(&o.sizes.stated, "max-message-bytes", 0, "the topic's max.message.bytes, if it is below 1 MiB and you may not read it")
	o.registry.Register(f.StringVar, "instead of the profile's, use")
	f.StringVar(&o.valueEncoding.schema, "schema", "", "encode values with this `schema`: an id, or a subject for its latest version")
	f.StringVar(&o.keyEncoding.schema, "key-schema", "", "encode keys with this `schema`")
	f.StringVar(&o.valueEncoding.message, "message", "", "the `name` of the Protobuf message of values; default: the first")
	f.StringVar(&o.keyEncoding.message, "key-message", "", "the `name` of the Protobuf message of keys")
	return cmd
}

func runProduce(ctx context.Context, app *cli.App, o *produceOptions, topic string) error {
	if err := o.check(topic); err != nil {
		return err
	}
	reader, err := newInput(app, o)
	if err != nil {
		return err
	}
	headers, err := parseHeaders(o.headers)
	if err != nil {
		return err
	}
	opts, err := producerOptions(o, app.Timeout)
	if err != nil {
		return err
	}
	if err := o.readSchemas(ctx, app); err != nil {
		return err
	}
	c, err := metaclient.Connect(ctx, app, opts...)
	if err != nil {
		return err
	}
	defer c.Close()
	if topic != "" && !o.create {
		tctx, cancel := app.WithTimeout(ctx)
		found, err := c.RequireTopics(tctx, topic)
		cancel()
		if err != nil {
			return createHint(err, topic, o.jsonl())
		}
		if n := len(found[topic].Partitions); int(o.partition) >= n {
			return cli.Usagef("topic %s has no partition %d, only 0 to %d", topic, o.partition, n-1)
		}
	} else if err := checkLogin(ctx, app, c); err != nil {
		return err
	}
	if app.InTTY {
		app.Hintf("reading records from the terminal; press Ctrl-D to finish")
	}
	aloneBytes := func(string) int32 { return maxRecordBytes }
	if o.acks == "0" || o.acks == "none" { // the cluster would refuse in silence
		aloneBytes = o.sizes.limit
	}
	alone, err := c.With(append(opts, kgo.ProducerBatchMaxBytesFn(aloneBytes), kgo.ProducerLinger(0))...)
	if err != nil {
		return err
	}
	defer metaclient.CloseWithin(alone.Close)
	p := &producing{app: app, cluster: c, alone: alone, topic: topic, stream: command.ListStream{W: app.Out, Kind: "ProduceResult", JSONL: o.out.Format == cli.JSONL}, structured: o.out.Format != textFormat}
	if o.jsonl() {
		p.placer = &placer{app: app, o: o, cluster: c, topic: topic, partitions: map[string]int{}}
	}
	return p.run(ctx, c.Kafka(), reader, o, headers)
}

// checkLogin returns an error if the broker refuses the login, which the producer would retry until its records time out.
func checkLogin(ctx context.Context, app *cli.App, c *metaclient.Client) error {
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	if err := c.Kafka().Ping(ctx); err != nil && metaclient.Code(err) == cli.ExitDenied {
		return metaclient.Explain("log in", err)
	}
	return nil // the producer retries after other errors
}

// timestamps reports whether the input format includes timestamps. The client library's delivery timeout counts from a record's timestamp,
// so it cannot be used for old records.
func (o *produceOptions) timestamps() bool { return o.jsonl() || strings.Contains(o.format, "%d") }

func createHint(err error, topic string, copying bool) error {
	var e *cli.Error
	if errors.As(err, &e) && e.Code == cli.ExitFailed && e.Next == "" {
		if copying {
			return e.WithNext("%s   (or -p with as many partitions as the source has)", cli.Ctl("topic create", topic).With("--like", "SOURCE"))
		}
		return e.WithNext("%s   (or produce with --create)", cli.Ctl("topic create", topic))
	}
	return err
}

func producerOptions(o *produceOptions, timeout time.Duration) ([]kgo.Opt, error) {
	timeout = min(max(timeout, 400*time.Millisecond), 15*time.Minute) // the range that the client library accepts
	o.sizes.limits = map[string]int32{}
	opts := []kgo.Opt{kgo.ProducerBatchMaxBytesFn(o.sizes.batchBytes), kgo.ProduceRequestTimeout(timeout), kgo.RequestTimeoutOverhead(timeout)}
	if !o.timestamps() {
		opts = append(opts, kgo.RecordDeliveryTimeout(deliveryTimeouts*timeout))
	}
	switch o.acks {
	case "all", "-1":
		// Without the second option the client would wait forever for the response to a request that a dead cluster has received.
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()), kgo.AllowIdempotentProduceCancellation())
	case "1", "leader":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0", "none":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, cli.Usagef("--acks %s: must be all, 1 or 0", o.acks)
	}
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	codec, ok := codecs[o.compression]
	if !ok {
		return nil, cli.Usagef("--compression %s: must be none, gzip, snappy, lz4 or zstd", o.compression)
	}
	opts = append(opts, kgo.ProducerBatchCompression(codec))
	var hash kgo.PartitionerHasher // murmur2
	if o.keyHash == "crc32" {
		hash = func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }
	}
	if byKey := kgo.UniformBytesPartitioner(64<<10, true, true, hash); o.partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	} else if o.jsonl() {
		opts = append(opts, kgo.RecordPartitioner(keepPartition{byKey: byKey}))
	} else {
		opts = append(opts, kgo.RecordPartitioner(byKey))
	}
	if o.create {
		opts = append(opts, kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(10))
	}
	return opts, nil
}

func parseHeaders(pairs []string) ([]kgo.RecordHeader, error) {
	var out []kgo.RecordHeader
	for _, kv := range pairs {
		k, v, ok := strings.Cut(kv, "=")
		if !ok {
			return nil, cli.Usagef("-H %s: must be key=value", kv)
		}
		out = append(out, kgo.RecordHeader{Key: k, Value: []byte(v)})
	}
	return out, nil
}

// producing is the state of one run of produce. mu guards what the acknowledgements change.
type producing struct {
	app        *cli.App
	topic      string
	cluster    *metaclient.Client
	alone      *kgo.Client // for records that fit into no batch
	structured bool
	placer     *placer // nil unless the input is JSON lines

	mu     sync.Mutex
	stream command.ListStream
	acked  int64
	failed int64
	code   int
	outErr error
}

type produceRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Error     string `json:"error,omitempty"`
	Line      int    `json:"line,omitempty"`
}

// inputRecord is a record with the number of its JSON line, or 0 in other formats.
type inputRecord struct {
	*kgo.Record
	line int
}

func (p *producing) read(ctx context.Context, reader *input, headers []kgo.RecordHeader) (in inputRecord, err error) {
	r, err := reader.next()
	if err != nil {
		return in, err
	}
	in.Record = r
	if p.placer != nil {
		in.line, err = reader.n, p.placer.place(ctx, r)
	}
	o, unit := reader.o, "record"
	p.fill(r, o, headers)
	if err = cmp.Or(err, o.keyEncoding.encode(r, "key", &r.Key, reader.object), o.valueEncoding.encode(r, "value", &r.Value, reader.object)); err == nil {
		return in, nil
	}
	if reader.lines || o.jsonl() {
		unit = "line"
	}
	return in, fmt.Errorf("%s %d: %w", unit, reader.n, err)
}

func (p *producing) run(ctx context.Context, kc *kgo.Client, reader *input, o *produceOptions, headers []kgo.RecordHeader) error {
	records := make(chan inputRecord)
	readErr := make(chan error, 1)
	go func() { // reading from a terminal cannot be interrupted; the process exits without waiting for this goroutine
		defer close(records)
		for {
			r, err := p.read(ctx, reader, headers)
			if err != nil {
				if err != io.EOF {
					readErr <- err
				}
				return
			}
			select {
			case records <- r:
			case <-ctx.Done():
				return
			}
		}
	}()
	progress := p.app.NewProgress()
	for open := true; open; {
		select {
		case <-ctx.Done():
			open = false
		case r, ok := <-records:
			if open = ok; ok {
				p.send(ctx, kc, r, o)
				p.mu.Lock()
				acked := p.acked
				p.mu.Unlock()
				progress.Set("%s", cli.Plural(acked, "record"))
			}
		}
	}
	err := cmp.Or(kc.Flush(ctx), p.alone.Flush(ctx))
	progress.Clear()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.structured {
		if cerr := p.stream.Close(); p.outErr == nil {
			p.outErr = cerr
		}
	}
	select {
	case rerr := <-readErr:
		return p.inputError(rerr, reader)
	default:
	}
	return p.verdict(err)
}

// inputError says what became of the records before bad input. The caller holds mu.
func (p *producing) inputError(err error, reader *input) error {
	failed := ""
	if p.failed > 0 {
		failed = fmt.Sprintf(", %d failed", p.failed)
	}
	e := cli.Failf("%v (%s written before it%s)", err, cli.Plural(p.acked, "record"), failed)
	if cause := (*cli.Error)(nil); errors.As(err, &cause) {
		e.Code, e.Next = cause.Code, cause.Next
	}
	if p.acked > 0 && (reader.lines || reader.o.jsonl()) {
		e.Next = strings.TrimSpace(fmt.Sprintf("%s\ncontinue with `tail -n +%d FILE` as the input: repeating the earlier lines writes duplicates", e.Next, reader.n))
	}
	return e
}

func (p *producing) send(ctx context.Context, kc *kgo.Client, in inputRecord, o *produceOptions) {
	if !o.sizes.fits(ctx, p.cluster, in.Record) {
		if err := kc.Flush(ctx); err != nil { // keeps the order
			p.done(in.Record, in.line, err)
			return
		}
		kc = p.alone
		defer func() { _ = kc.Flush(ctx) }() // run reports an interruption
	}
	if !o.timestamps() {
		kc.Produce(ctx, in.Record, func(r *kgo.Record, err error) { p.done(r, in.line, err) })
		return
	}
	within, cancel := context.WithTimeout(ctx, deliveryTimeouts*p.app.Timeout)
	kc.Produce(within, in.Record, func(r *kgo.Record, err error) {
		cancel()
		p.done(r, in.line, err)
	})
}

func (p *producing) fill(r *kgo.Record, o *produceOptions, headers []kgo.RecordHeader) {
	if r.Topic == "" {
		r.Topic = p.topic
	}
	if r.Key == nil && o.key != "" {
		r.Key = []byte(o.key)
	}
	if o.partition >= 0 {
		r.Partition = o.partition
	}
	if o.tombstone && len(r.Value) == 0 {
		r.Value = nil
	}
	r.Headers = append(r.Headers, headers...)
}

// done handles the acknowledgement or the error of a record.
func (p *producing) done(r *kgo.Record, line int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	row := produceRow{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Line: line}
	if err == nil {
		p.acked++
	} else {
		p.failed++
		p.code = metaclient.Code(err)
		row.Offset, row.Error = -1, metaclient.Cause(err)
		if p.failed <= maxRecordErrors && !p.structured {
			if line > 0 {
				fmt.Fprintf(p.app.Err, "line %d: ", line)
			}
			fmt.Fprintf(p.app.Err, "record to %s not written: %s\n", cli.Printable(r.Topic), p.app.Connection().Add(recordCause(err)))
		}
	}
	if p.structured && p.outErr == nil {
		p.outErr = p.stream.Item(row)
	}
}

func recordCause(err error) string {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return "the topic does not exist (chronikctl topic create; --create does nothing if the cluster forbids it, or if a mirror would select the name)"
	}
	if errors.Is(err, kerr.MessageTooLarge) {
		return metaclient.Cause(err) + ": the record exceeds the topic's max.message.bytes; if only its batch does, state the limit with --max-message-bytes"
	}
	if errors.Is(err, kerr.PolicyViolation) {
		return metaclient.Cause(err) + ": the topic may be a read-only copy (chronikctl mirror status)"
	}
	return metaclient.Cause(err)
}

// verdict returns the result of the run. The caller holds mu.
func (p *producing) verdict(flushErr error) error {
	switch {
	case p.outErr != nil:
		return fmt.Errorf("write output: %w", p.outErr)
	case p.failed > 0 && p.acked > 0:
		return &cli.Error{Code: cli.ExitPartial, What: fmt.Sprintf("%d of %d records were not written", p.failed, p.failed+p.acked)}
	case p.failed > 0:
		return &cli.Error{Code: p.code, What: fmt.Sprintf("no record was written (%d failed)", p.failed)}
	case flushErr != nil:
		return metaclient.Explain("write records", flushErr)
	}
	if p.topic != "" && p.app.ErrTTY {
		p.app.Hintf("%s to %s", cli.Plural(p.acked, "record"), p.topic)
	}
	return nil
}
