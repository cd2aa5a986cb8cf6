package records

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"io"
	"regexp"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/registry"
)

// recordPrinter prints records as text or JSON through a buffer.
type recordPrinter struct {
	w      *bufio.Writer
	text   *kgo.RecordFormatter
	stream *command.ListStream
	buf    []byte
	err    error // the first error of Print

	layout     string
	deliveries int16 // of the next record; 0 outside a share group
}

func newRecordPrinter(w io.Writer, f cli.Format, layout string) (*recordPrinter, error) {
	p := &recordPrinter{w: bufio.NewWriterSize(w, 64<<10), layout: layout}
	if f == cli.JSON || f == cli.JSONL {
		p.stream = &command.ListStream{W: p.w, Kind: "RecordList", JSONL: f == cli.JSONL}
		return p, nil
	}
	text, err := kgo.NewRecordFormatter(layout)
	if err != nil {
		return nil, cli.Usagef("-f %q: %v", layout, err)
	}
	p.text = text
	return p, nil
}

// shareVerbs matches the verbs of a format that the client library can only fill in for records of its own share consumer, and escaped ones.
var shareVerbs = regexp.MustCompile(`%%|%A|%D\{?`)

// CountDeliveries checks that the format can be printed for a share group.
func (p *recordPrinter) CountDeliveries() error {
	for _, verb := range shareVerbs.FindAllString(p.layout, -1) {
		if p.text != nil && verb != "%%" && verb != "%D" {
			return cli.Usagef("-f %q: %%A and modifiers of %%D are not supported", p.layout)
		}
	}
	return nil
}

// SetDeliveries sets the delivery count of the following records.
func (p *recordPrinter) SetDeliveries(n int16) {
	if p.text != nil && n != p.deliveries && p.err == nil {
		p.text, p.err = kgo.NewRecordFormatter(shareVerbs.ReplaceAllStringFunc(p.layout, func(verb string) string {
			if verb == "%D" {
				return strconv.Itoa(int(n))
			}
			return verb
		}))
	}
	p.deliveries = n
}

// Omits reports whether Print leaves out a record.
func (p *recordPrinter) Omits(d decodedRecord) bool {
	return p.stream == nil && (d.key.failure != "" || d.value.failure != "")
}

// Print prints one record. Text leaves it out if decoding has failed, because it could not be told from the others. Flush returns errors.
func (p *recordPrinter) Print(r *kgo.Record, d decodedRecord) {
	switch {
	case p.err != nil:
	case p.stream != nil:
		doc := newRecordDoc(r)
		doc.KeySchema, doc.KeyDecoded, doc.KeyError = d.key.fields()
		doc.ValueSchema, doc.ValueDecoded, doc.ValueError = d.value.fields()
		doc.DeliveryCount = p.deliveries
		p.err = p.stream.Item(doc)
	case !p.Omits(d):
		if d.key.Decoded != nil || d.value.Decoded != nil {
			shown := *r
			shown.Key, shown.Value = d.key.text(r.Key), d.value.text(r.Value)
			r = &shown
		}
		p.buf = p.text.AppendRecord(p.buf[:0], r)
		_, p.err = p.w.Write(p.buf)
	}
}

func (d decodedPart) fields() (*registry.Schema, json.RawMessage, string) {
	if d.Decoded == nil {
		return nil, nil, d.failure
	}
	return &d.Schema, d.JSON, ""
}

func (d decodedPart) text(original []byte) []byte {
	if d.Decoded == nil {
		return original
	}
	return cli.InertJSON(d.JSON)
}

// Flush writes the buffered output.
func (p *recordPrinter) Flush() error { return cmp.Or(p.err, p.w.Flush()) }

// Close completes the JSON document.
func (p *recordPrinter) Close() error {
	if p.stream != nil {
		if err := p.stream.Close(); err != nil {
			return err
		}
	}
	return p.w.Flush()
}

// recordDoc is a record in JSON. Bytes that are not valid UTF-8 are encoded in base64, which the encoding field indicates.
type recordDoc struct {
	Topic         string      `json:"topic"`
	Partition     int32       `json:"partition"`
	Offset        int64       `json:"offset"`
	Timestamp     string      `json:"timestamp"`
	LeaderEpoch   int32       `json:"leaderEpoch"`
	Key           *string     `json:"key"`
	KeyEncoding   string      `json:"keyEncoding,omitempty"`
	Value         *string     `json:"value"`
	ValueEncoding string      `json:"valueEncoding,omitempty"`
	Headers       []headerDoc `json:"headers,omitempty"`
	// TimestampOverflow marks a wrong Timestamp: the client library cannot hold a time after the year 2261.
	TimestampOverflow bool `json:"timestampOverflow,omitempty"`

	// With --registry. Key and Value remain the original, which produce writes.
	KeySchema    *registry.Schema `json:"keySchema,omitempty"`
	KeyDecoded   json.RawMessage  `json:"keyDecoded,omitempty"`
	KeyError     string           `json:"keyError,omitempty"`
	ValueSchema  *registry.Schema `json:"valueSchema,omitempty"`
	ValueDecoded json.RawMessage  `json:"valueDecoded,omitempty"`
	ValueError   string           `json:"valueError,omitempty"`

	DeliveryCount int16 `json:"deliveryCount,omitempty"` // in a share group
}

type headerDoc struct {
	Key           string  `json:"key"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"valueEncoding,omitempty"`
	KeyBase64     []byte  `json:"keyBase64,omitempty"` // the exact key, if it is not UTF-8
}

func newRecordDoc(r *kgo.Record) recordDoc {
	d := recordDoc{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, LeaderEpoch: r.LeaderEpoch, Timestamp: r.Timestamp.UTC().Format(time.RFC3339Nano)}
	d.TimestampOverflow = r.Timestamp.Nanosecond()%int(time.Millisecond) != 0 // Kafka counts milliseconds
	d.Key, d.KeyEncoding = textOrBase64(r.Key)
	d.Value, d.ValueEncoding = textOrBase64(r.Value)
	for _, h := range r.Headers {
		hd := headerDoc{Key: h.Key}
		hd.Value, hd.ValueEncoding = textOrBase64(h.Value)
		if !utf8.ValidString(h.Key) {
			hd.KeyBase64 = []byte(h.Key)
		}
		d.Headers = append(d.Headers, hd)
	}
	return d
}

func textOrBase64(b []byte) (*string, string) {
	if b == nil {
		return nil, ""
	}
	if utf8.Valid(b) {
		s := string(b)
		return &s, ""
	}
	s := base64.StdEncoding.EncodeToString(b)
	return &s, "base64"
}
