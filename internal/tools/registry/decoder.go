package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// HeaderOf returns the record header that names the schema of a part, "key" or "value", without a prefix.
func HeaderOf(part string) string { return "__" + part + "_schema_id" }

// Schema names the schema of a decoded key or value.
type Schema struct {
	ID      int    `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Type    string `json:"type"`              // AVRO, PROTOBUF or JSON
	Message string `json:"message,omitempty"` // the full name of a Protobuf message
	// OrMessage is another message that the record may be, with the same JSON.
	OrMessage string `json:"orMessage,omitempty"`
}

// Decoded is a key or value as one line of JSON.
type Decoded struct {
	Schema Schema
	JSON   []byte
}

// Undecodable is the error for a damaged record, or for a schema that is unknown or invalid. Other records may still be decoded.
type Undecodable struct{ reason string }

func (u *Undecodable) Error() string { return u.reason }

func undecodablef(format string, args ...any) error {
	return &Undecodable{fmt.Sprintf("%.500s", cli.Printable(fmt.Sprintf(format, args...)))}
}

// schemaID is a number or a GUID.
type schemaID struct {
	number int
	guid   string
}

func (id schemaID) String() string {
	if id.guid != "" {
		return "schema " + id.guid
	}
	return fmt.Sprintf("schema %d", id.number)
}

// frame is a key or value split by the wire format.
type frame struct {
	id       schemaID
	payload  []byte
	inHeader bool
	indexes  []byte   // the rest of the header. Without one, Protobuf's message indexes begin the payload.
	messages []string // see Decoder.Messages
}

// content is a decoded payload. The other fields are those of Schema.
type content struct {
	doc                []byte
	message, orMessage string
}

// codec converts the records of one schema. message is the name of the type, if the schema has several.
type codec interface {
	decode(f frame) (content, error)
	encode(doc []byte, message string) (payload []byte, err error)
}

// cached is a compiled schema, or the reason why there is none.
type cached struct {
	codec
	kind string
	err  error
	at   time.Time
}

// Decoder decodes keys and values.
type Decoder struct {
	// Messages names the Protobuf messages to choose where a record fits two. The first match wins.
	Messages []string

	client      *client
	cache       map[schemaID]cached
	cachedBytes int
}

// New returns a decoder. It connects when it first needs a schema.
func New(c Config) (*Decoder, error) {
	client, err := newClient(c)
	return &Decoder{client: client, cache: map[schemaID]cached{}}, err
}

// Close closes the connections.
func (d *Decoder) Close() { d.client.http.CloseIdleConnections() }

// Decode decodes a key or value. header is the value of its HeaderOf, or nil. The result is nil if the data names no schema.
func (d *Decoder) Decode(ctx context.Context, data, header []byte) (*Decoded, error) {
	f, err := unframe(data, header)
	if f == nil {
		return nil, err
	}
	schema, err := d.schema(ctx, f.id)
	if err != nil {
		return nil, err
	}
	f.messages = d.Messages
	c, err := schema.decode(*f)
	if err != nil {
		return nil, undecodablef("it cannot be read with %s (%s): %v", f.id, schema.kind, err)
	}
	named := Schema{ID: f.id.number, GUID: f.id.guid, Type: schema.kind, Message: c.message, OrMessage: c.orMessage}
	return &Decoded{Schema: named, JSON: c.doc}, nil
}

// unframe returns nil for data that names no schema. The prefix is a zero byte and a positive 32-bit id in big-endian order.
func unframe(data, header []byte) (*frame, error) {
	var wire sr.ConfluentHeader
	if data != nil && header != nil {
		number, guid, rest, err := wire.DecodeIDOrGUID(header)
		if err != nil {
			return nil, undecodablef("the header with its schema id is damaged")
		}
		return &frame{id: schemaID{number, guid}, payload: data, inHeader: true, indexes: rest}, nil
	}
	if number, rest, err := wire.DecodeID(data); err == nil && number > 0 && number <= math.MaxInt32 {
		return &frame{id: schemaID{number: number}, payload: rest}, nil
	}
	return nil, nil
}

func (d *Decoder) schema(ctx context.Context, id schemaID) (cached, error) {
	if c, ok := d.cache[id]; ok && (c.err == nil || time.Since(c.at) < failureLifetime) {
		return c, c.err
	}
	src, err := d.client.source(ctx, id)
	if err != nil && !errors.As(err, new(*Undecodable)) {
		return cached{}, err
	}
	c, size := cached{err: err, at: time.Now()}, 0
	if err == nil {
		c.kind, size = src.Type.String(), src.bytes
		if c.codec, err = compile(ctx, src); err != nil {
			c.err = undecodablef("%s (%s) is not valid: %v", id, c.kind, err)
		}
	}
	if err := ctx.Err(); err != nil {
		return cached{}, err
	}
	if d.cachedBytes += size; len(d.cache) >= maxCached || d.cachedBytes > maxCachedBytes { // rare enough to start over
		clear(d.cache)
		d.cachedBytes = size
	}
	d.cache[id] = c
	return c, c.err
}

func compile(ctx context.Context, src *source) (codec, error) {
	switch src.Type {
	case sr.TypeAvro:
		return compileAvro(src)
	case sr.TypeProtobuf:
		return compileProtobuf(ctx, src)
	}
	return jsonCodec{}, nil
}

// jsonCodec keeps numbers and the order of fields as they are. Like Confluent's deserializer by default, it does not validate.
type jsonCodec struct{}

func (jsonCodec) encode(doc []byte, _ string) ([]byte, error) { return compact(doc) }

func (jsonCodec) decode(f frame) (content, error) {
	if !utf8.Valid(f.payload) {
		return content{}, errors.New("it is not UTF-8")
	}
	doc, err := compact(f.payload)
	return content{doc: doc}, err
}

func compact(doc []byte) ([]byte, error) {
	var b bytes.Buffer
	err := json.Compact(&b, doc)
	return b.Bytes(), err
}
