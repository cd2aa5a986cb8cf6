package kafkatools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/security/clientconfig"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/records"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// clientProperties returns the properties of the client. Those that the tool does not apply itself become settings of -X.
func (c *call) clientProperties(own ...string) map[string]string {
	all := c.properties("command-property")
	for key, value := range all {
		if !slices.Contains(own, key) {
			c.Settings = append(c.Settings, key+"="+value)
		}
	}
	if c.CommandConfig = c.value("command-config"); c.CommandConfig != "" {
		text, _ := c.CommandConfigText() // connect reports a bad file
		file, _ := clientconfig.Properties(text)
		for _, key := range own {
			// connect warns that a file's read_committed is ignored.
			c.require(key != "isolation.level" || file[key] != "read_committed", "%s is not read from a file: move it to --command-property", key)
			all[key] = cmp.Or(all[key], file[key])
		}
	}
	return all
}

// produce runs chronikctl produce.
func produce(ctx context.Context, c *call) error {
	reader, client := c.properties("reader-property", "parse.key", "key.separator"), c.clientProperties("acks", "compression.type")
	format, topic := `%v\n`, c.value("topic")
	if separator := cmp.Or(reader["key.separator"], "\t"); isTrue(reader["parse.key"]) {
		c.require(!strings.ContainsAny(separator, "{}\n"), "key.separator must not contain braces or a line break")
		format = "%k" + strings.NewReplacer("%", "%%", `\`, `\\`).Replace(separator) + format
	}
	c.require(topic != "", "--topic is required")
	cmd := records.NewProduceCommand(c.App)
	cmd.SetContext(ctx)
	err := cmd.ParseFlags([]string{"--create", "--format=" + format, "--acks=" + cmp.Or(c.value("request-required-acks"), client["acks"], "all"),
		"--compression=" + cmp.Or(c.value("compression-codec"), client["compression.type"], "none")})
	if err != nil {
		return err
	}
	return c.withCluster(ctx, func(context.Context, *metaclient.Client) error {
		c.Quiet = !c.InTTY
		return cmd.RunE(cmd, []string{topic})
	})
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

// defaultFormatters are the old and the new name of the class that formatRecord stands for.
var defaultFormatters = []string{"kafka.tools.DefaultMessageFormatter", "org.apache.kafka.tools.consumer.DefaultMessageFormatter"}

func consume(ctx context.Context, c *call) error {
	format := c.properties("formatter-property", "print.timestamp", "print.partition", "print.offset", "print.headers", "print.key", "print.value",
		"key.separator", "line.separator", "headers.separator", "null.literal", "key.deserializer", "value.deserializer")
	for _, key := range []string{"key.deserializer", "value.deserializer"} {
		c.require(format[key] == "" || strings.HasSuffix(format[key], ".StringDeserializer"), "%s supports only StringDeserializer", key)
	}
	c.require(!c.has("formatter") || slices.Contains(defaultFormatters, c.value("formatter")), "--formatter supports only DefaultMessageFormatter")
	limit, idle := c.number("max-messages", 64), time.Duration(c.number("timeout-ms", 32))*time.Millisecond
	opts, group := consumerOptions(c)
	client, err := c.connect(ctx, 1, patience)
	if err != nil {
		return err
	}
	defer client.Close()
	kc, err := client.With(opts...)
	if err != nil {
		return err
	}
	defer metaclient.CloseWithin(kc.CloseAllowingRebalance)
	var count int64
	defer func() { c.Hintf("Processed a total of %d messages", count) }()
	for count != limit && ctx.Err() == nil {
		within, cancel := ctx, func() {}
		if idle >= 0 {
			within, cancel = context.WithTimeout(ctx, idle)
		}
		batch := int64(1000)
		if limit >= 0 {
			batch = min(batch, limit-count)
		}
		fetches := kc.PollRecords(within, int(batch))
		cancel()
		var text bytes.Buffer
		fetches.EachRecord(func(r *kgo.Record) { text.WriteString(formatRecord(r, format, c.OutTTY)) })
		if _, err := text.WriteTo(c.Out); err != nil {
			return fmt.Errorf("write output: %w", err)
		}
		count += int64(fetches.NumRecords())
		if group && fetches.NumRecords() > 0 {
			within, cancel := c.WithTimeout(context.WithoutCancel(ctx))
			err := kc.CommitRecords(within, fetches.Records()...)
			if cancel(); err != nil && count == limit {
				return metaclient.Explain("commit offsets", err)
			} else if err != nil {
				c.Hintf("offsets were not committed: %s; the last records may be printed again", metaclient.Cause(err))
			}
		}
		kc.AllowRebalance()
		switch err := fetches.Err(); {
		case err == nil || ctx.Err() != nil:
		case errors.Is(err, context.DeadlineExceeded) && errors.Is(within.Err(), context.DeadlineExceeded):
			return nil
		case metaclient.Code(err) == cli.ExitUnreachable || metaclient.Missing(err):
			c.Hintf("read records: %s; retrying", metaclient.Cause(err))
		default:
			return metaclient.Explain("read records", err)
		}
	}
	return ctx.Err()
}

// consumerOptions translates what to read, and reports whether it is read as a group.
func consumerOptions(c *call) (opts []kgo.Opt, group bool) {
	client := c.clientProperties("group.id", "auto.offset.reset", "isolation.level")
	topic, name, partition := c.value(c.action("topic", "include")), cmp.Or(c.value("group"), client["group.id"]), int32(c.number("partition", 32))
	c.require(topic != "", "the topic must not be empty")
	c.require(!c.has("partition") || partition >= 0 && name == "" && c.has("topic"), "--partition needs a number, --topic and no group")
	c.require(!c.has("offset") || c.has("partition") && !c.has("from-beginning"), "--offset needs --partition, and cannot be combined with --from-beginning")
	start, from := kgo.NewOffset().AtEnd(), strings.ToLower(cmp.Or(c.value("offset"), client["auto.offset.reset"], "latest"))
	switch {
	case from == "earliest" || c.has("from-beginning"):
		start = start.AtStart()
	case from != "latest":
		c.require(c.has("offset"), "auto.offset.reset must be earliest or latest")
		start = start.At(c.number("offset", 64))
	}
	opts = []kgo.Opt{kgo.ConsumeResetOffset(start), kgo.AllowAutoTopicCreation(), kgo.FetchMaxWait(500 * time.Millisecond), kgo.MetadataMaxAge(5 * time.Second)}
	isolation := cmp.Or(c.value("isolation-level"), client["isolation.level"], "read_uncommitted")
	c.require(isolation == "read_committed" || isolation == "read_uncommitted", "the isolation level must be read_committed or read_uncommitted")
	if isolation == "read_committed" {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	switch {
	case c.has("partition"):
		return append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: start}})), false
	case c.has("include"):
		opts, topic = append(opts, kgo.ConsumeRegex()), topicPattern(topic)
	}
	if opts = append(opts, kgo.ConsumeTopics(topic)); name == "" {
		return opts, false
	}
	member := &member{}
	return append(opts, kgo.ConsumerGroup(name), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.WithHooks(member), kgo.AdjustFetchOffsetsFn(member.keepStart)), true
}

// member is the client of a consumer in a group.
type member struct{ kc *kgo.Client }

// OnNewClient implements kgo.HookNewClient.
func (m *member) OnNewClient(kc *kgo.Client) { m.kc = kc }

// keepStart commits the end offsets at which a new group begins, so that its next run gets what was written in between.
func (m *member) keepStart(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	var before []*kgo.Record // a commit names the record before the position
	for topic, partitions := range offsets {
		ends, _ := kadm.NewClient(m.kc).ListEndOffsets(ctx, topic) // without an answer, the library looks for the end itself
		for p, at := range partitions {
			if end, ok := ends.Lookup(topic, p); ok && end.Err == nil && at.EpochOffset().Offset == -1 {
				partitions[p] = kgo.NewOffset().At(end.Offset)
				before = append(before, &kgo.Record{Topic: topic, Partition: p, Offset: end.Offset - 1, LeaderEpoch: -1})
			}
		}
	}
	return offsets, m.kc.CommitRecords(ctx, before...)
}

// formatRecord returns a record as Kafka's default formatter prints it. For a terminal it replaces control characters.
func formatRecord(r *kgo.Record, format map[string]string, terminal bool) string {
	setting := func(key, otherwise string) string {
		if value, ok := format[key]; ok {
			return value
		}
		return otherwise
	}
	text := func(b []byte) string {
		switch {
		case b == nil:
			return setting("null.literal", "null")
		case terminal:
			return cli.PrintableLines(string(b))
		}
		return string(b)
	}
	var headers, fields []string
	for _, h := range r.Headers {
		headers = append(headers, text([]byte(h.Key))+":"+text(h.Value))
	}
	add := func(key, otherwise, field string) {
		if isTrue(setting(key, otherwise)) {
			fields = append(fields, field)
		}
	}
	clock := "CreateTime"
	if r.Attrs.TimestampType() == 1 {
		clock = "LogAppendTime"
	}
	add("print.timestamp", "", fmt.Sprint(clock, ":", r.Timestamp.UnixMilli()))
	add("print.partition", "", fmt.Sprint("Partition:", r.Partition))
	add("print.offset", "", fmt.Sprint("Offset:", r.Offset))
	add("print.headers", "", cmp.Or(strings.Join(headers, setting("headers.separator", ",")), "NO_HEADERS"))
	add("print.key", "", text(r.Key))
	add("print.value", "true", text(r.Value))
	return strings.Join(fields, setting("key.separator", "\t")) + setting("line.separator", "\n")
}
